"""The protocol between the training stage and the engine: JSON lines on standard input and output.

A request is {"op": NAME, ...}, its answer {"ok": {...}} or {"error": {...}}.
The stage waits for each answer before it sends the next request. It sends each request to all
workers, and only the first one answers.

    open     what to load (Open below)           -> a description (Model.describe)
    step     one update (a list of batches)      -> loss_sum, targets, norm, skipped
    loss     a batch                             -> loss_sum, targets
    save     a folder                            -> nothing; the files follow in the background
    load     a folder and the number of updates  -> nothing
    export   a folder, a dtype, metadata         -> nothing

A model that is only evaluated answers these instead:

    adapter  on or off                           -> nothing
    score    prompts and labels                  -> scores, for each prompt one for each label
    answer   prompts, a limit for each, stop     -> answers, one for each prompt

And both answer these:

    losses   a batch                             -> losses, one for each sequence
    measure                                      -> peak_bytes
    close                                        -> nothing; then the engine exits

When the files of a checkpoint are complete, the engine sends {"saved": {}} by itself, at any time, or
{"saved": {"error": {...}}} if they are not.

A sequence is {"tokens": [ids], "loss": [[from, to], ...]}, where loss has the half-open
ranges of tokens that are targets. It can have "weights", one for each range; without, all are 1.
wire.go has the same types in Go.
"""

from __future__ import annotations

import json
import os
import queue
import threading
from dataclasses import dataclass, field, fields
from typing import Any, BinaryIO

# The line before the first answer.
READY = b"tunemesh_peft is ready"
# The file through which several workers find each other. It is empty if there is only one.
ENV_STORE = "TUNEMESH_PEFT_STORE"
# The file in which the first worker that fails says why. The others then fail too, for want of it.
ENV_FAILURE = "TUNEMESH_PEFT_FAILURE"

Request = dict[str, Any]


@dataclass
class LoRA:
    """The settings of the adapter, with PEFT's names."""

    r: int
    lora_alpha: float
    lora_dropout: float
    use_rslora: bool
    target_modules: list[str]


@dataclass
class Open:
    """The request open."""

    model_dir: str
    method: str  # lora or full
    seed: int
    device: str  # auto, cpu, cuda, mps
    precision: str  # auto, f32, bf16, f16
    quantization: str = ""  # of the frozen base model: "", int8, int4
    sharding: str = ""  # "": each worker has the whole model (DDP); fsdp: a shard of it
    weight_decay: float = 0.0
    recompute: bool = False  # gradient checkpointing
    lora: LoRA | None = None
    initial: str = ""  # folder with the adapter's initial values; empty: PEFT chooses
    threads: int = 0  # CPU threads per worker; 0: PyTorch chooses
    memory_bytes: int = 0  # the part of a shared GPU that may be used; 0: all
    pass_tokens: int = 0  # the most tokens to compute at once; 0: a whole micro-batch
    evaluate: bool = False  # the model is evaluated, not trained

    @staticmethod
    def parse(request: Request) -> Open:
        """Parses a request. Ignores fields that this version does not know."""
        known = {f.name for f in fields(Open)}
        values = {k: v for k, v in request.items() if k in known}
        if values.get("lora"):
            values["lora"] = LoRA(**values["lora"])
        return Open(**values)


class EngineError(Exception):
    """An error with the class and code that the stage reports (see contract.Error in Go)."""

    def __init__(self, kind: str, code: str, message: str, hint: str = "", figures: dict[str, Any] | None = None) -> None:
        super().__init__(message)
        self.kind, self.code, self.hint, self.figures = kind, code, hint, figures or {}

    def document(self) -> dict[str, Any]:
        """Returns the error as JSON fields."""
        return {"class": self.kind, "code": self.code, "message": str(self), "hint": self.hint, "figures": self.figures}


@dataclass
class Link:
    """A worker's ends of the pipes to the stage."""

    source: BinaryIO
    sink: BinaryIO
    answers: bool = False
    requests: queue.Queue[Request] = field(default_factory=queue.Queue)
    sending: threading.Lock = field(default_factory=threading.Lock)

    @staticmethod
    def open() -> Link:
        """Takes over standard input and output. From now on, what is printed goes to standard error."""
        link = Link(os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(1), "wb"))
        with open(os.devnull, "rb") as nothing:
            os.dup2(nothing.fileno(), 0)
        os.dup2(2, 1)
        threading.Thread(target=link._read, daemon=True).start()
        return link

    def start(self, answers: bool) -> None:
        """Tells the stage that the engine is ready, if this is the worker that answers."""
        self.answers = answers
        self._send(b"\n" + READY)

    def _read(self) -> None:
        """Reads in its own thread, so that the engine exits at once if the stage dies during a
        step. Otherwise it would hold the memory that the next attempt needs."""
        try:
            for line in self.source:
                self.requests.put(json.loads(line))
        finally:
            os._exit(3)

    def receive(self) -> Request:
        """Waits for the next request."""
        return self.requests.get()

    def answer(self, document: dict[str, Any]) -> None:
        """Sends the answer to the last request, or tells the end of a save."""
        # The module json would write NaN and Infinity, which are not valid JSON.
        self._send(json.dumps(_finite(document)).encode())

    def _send(self, line: bytes) -> None:
        if self.answers:
            with self.sending:
                self.sink.write(line + b"\n")
                self.sink.flush()


def _finite(value: Any) -> Any:
    """Replaces floats that are not finite by None."""
    if isinstance(value, float) and value - value != 0.0:
        return None
    if isinstance(value, dict):
        return {k: _finite(v) for k, v in value.items()}
    if isinstance(value, list):
        return [_finite(v) for v in value]
    return value
