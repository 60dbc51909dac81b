"""Starts the engine: joins the other workers and answers the requests of the stage."""

import os
import signal
import sys
import traceback
from importlib.metadata import version

from .protocol import Link

# Only the stage decides when to stop: it lets the current step finish, saves and closes.
# A signal to the whole process group must not stop the engine before that.
signal.signal(signal.SIGTERM, signal.SIG_IGN)
signal.signal(signal.SIGINT, signal.SIG_IGN)


def main() -> int:
    """Answers requests until the stage closes. Returns the exit code."""
    link = Link.open()  # before a library can print something
    # Download nothing from a hub, and do not fork for tokenizers.
    os.environ.setdefault("HF_HUB_OFFLINE", "1")
    os.environ.setdefault("TOKENIZERS_PARALLELISM", "false")
    # Batches differ in length. With fixed segments, that leaves gaps in the GPU's memory. torch reads
    # this when it is imported; before version 2.9 the variable had another name.
    old = tuple(int(n) for n in version("torch").split(".")[:2]) < (2, 9)
    os.environ.setdefault("PYTORCH_CUDA_ALLOC_CONF" if old else "PYTORCH_ALLOC_CONF", "expandable_segments:True")

    from . import serve
    from .workers import Workers

    workers = Workers.join()
    link.start(answers=workers.is_first)
    return serve.run(link, workers)


if __name__ == "__main__":
    try:
        code = main()
    except Exception:
        traceback.print_exc()
        code = 1
    sys.stdout.flush()
    sys.stderr.flush()
    # Do not wait for threads that a library has left running. After a failure, do not wait for the other
    # workers either: they may be waiting for this one. And gloo must not clean up: see ports.close_all.
    os._exit(code)
