"""Answers the requests of the stage. Every worker handles every request."""

from __future__ import annotations

import traceback
from typing import Any

from . import checkpoint
from .background import Writer
from .device import DTYPES, peak_bytes
from .evaluator import Evaluator
from .memory import out_of_memory
from .model import Model
from .protocol import EngineError, Link, Open, Request
from .trainer import Trainer
from .workers import Workers


def run(link: Link, workers: Workers) -> int:
    """Answers requests until the stage closes. Returns the exit code."""
    model: Model | None = None
    writer = Writer(lambda e: link.answer({"saved": {"error": _failure(e)} if e else {}}))
    while True:
        request = link.receive()
        if request["op"] == "close":
            writer.wait()
            link.answer({"ok": {}})
            return 0
        try:
            if request["op"] == "open":
                settings = Open.parse(request)
                model = (Evaluator if settings.evaluate else Trainer)(settings, workers)
                result = model.describe()
            else:
                assert model is not None, "the first request must be open"
                result = _handle(model, request, writer)
        except Exception as e:
            failure = workers.first_failure(_failure(e))
            link.answer({"error": failure})
            if workers.count > 1:
                writer.wait()
                raise  # the stage then stops all workers
            continue
        link.answer({"ok": result})


def _handle(m: Model, request: Request, writer: Writer) -> dict[str, Any]:
    match request["op"]:
        case "losses":
            return m.losses(request["batch"])
        case "measure":
            return {"peak_bytes": peak_bytes(m.device)}
    if isinstance(m, Evaluator):
        return _evaluate(m, request)
    assert isinstance(m, Trainer)
    return _train(m, request, writer)


def _evaluate(e: Evaluator, request: Request) -> dict[str, Any]:
    match request["op"]:
        case "adapter":
            e.use_adapter(request["on"])
        case "score":
            return e.score(request["prompts"], request["labels"])
        case "answer":
            return e.answer(request["prompts"], request["limits"], request["stop"] or [])
        case op:
            raise _unknown(op)
    return {}


def _train(t: Trainer, request: Request, writer: Writer) -> dict[str, Any]:
    match request["op"]:
        case "step":
            return t.step(request["micro"], request["first_micro"], request["rate"], request["max_norm"], request.get("divisor", 0))
        case "loss":
            return t.loss(request["batch"])
        case "save":
            _save(t, request["dir"], writer)
        case "load":
            checkpoint.load(t, request["dir"], request["updates"])
        case "export":
            checkpoint.export(t, request["dir"], DTYPES[request["dtype"]], request.get("metadata", {}))
        case op:
            raise _unknown(op)
    return {}


def _unknown(op: str) -> EngineError:
    return EngineError("internal", "UNKNOWN_REQUEST", f"unknown request {op!r}")


def _save(t: Trainer, folder: str, writer: Writer) -> None:
    """Copies the state of the training, and writes the copy in the background. The state of a whole
    model is written at once: a copy would take 12 bytes for each parameter, which nobody has reserved."""
    adapter = t.settings.method != "full"
    writer.wait()
    state = checkpoint.capture(t, copy=adapter)
    if state:
        writer.start(lambda: state.write(folder))
    if not adapter:
        writer.wait()


def _failure(e: Exception) -> dict[str, Any]:
    if isinstance(e, EngineError):
        return e.document()
    traceback.print_exc()  # for the log of the job
    if out_of_memory(e):
        return EngineError(
            "resources", "OUT_OF_MEMORY", str(e).split("\n")[0],
            "lower training.batch_size and raise training.gradient_accumulation by the same factor, or choose a smaller model",
        ).document()
    return EngineError("internal", "ENGINE_FAILED", f"{type(e).__name__}: {e}").document()
