"""Proves on a GPU, in at most ten minutes, that the engine peft is right and fast.

    python3 test/gpu/proof.py            all steps, on the GPU if there is one
    python3 test/gpu/proof.py numbers    one of them

It needs torch, transformers and peft; without bitsandbytes, the steps for quantized models say so.
Each step runs in its own process with its own time limit and prints one line of JSON, the most
important one first: a run that is cut off still tells the most. On the CPU the models are tiny.
"""

from __future__ import annotations

import json
import math
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
TRAINER = HERE.parent.parent / "trainer"
PACKAGE = TRAINER / "engine/peft/python"
Answer = dict[str, Any]


def trainer(model: Path, precision: str, **more: Any) -> Any:
    """Opens a model as the training stage does, or the evaluation stage."""
    from tunemesh_peft.evaluator import Evaluator
    from tunemesh_peft.protocol import LoRA, Open
    from tunemesh_peft.trainer import Trainer
    from tunemesh_peft.workers import Workers

    lora = LoRA(16, 32.0, 0.0, False, ["q_proj", "k_proj", "v_proj", "o_proj", "gate_proj", "up_proj", "down_proj"])
    settings = {"method": "lora", "seed": 1, "device": "auto", "lora": lora, **more}
    kind = Evaluator if more.get("evaluate") else Trainer
    return kind(Open(model_dir=str(model), precision=precision, **settings), Workers())


def expected() -> Answer:
    """Returns what the Go code has recorded: see expected_test.go."""
    return json.loads((HERE / "expected/expected.json").read_text())


def tiny(precision: str, **more: Any) -> Any:
    """Opens the recorded model with the recorded initial adapter."""
    return trainer(HERE / "expected/model", precision, initial=str(HERE / "expected/initial"), **more)


def losses(t: Any, first: int, last: int) -> list[float]:
    """Trains some of the recorded steps and returns their mean losses."""
    want, found = expected(), []
    for i in range(first, last):
        u = t.step(want["steps"][i], 2 * i, want["rate"], 1.0)
        found.append(u["loss_sum"] / u["targets"])
    return found


def on_gpu() -> bool:
    """Whether torch finds a GPU."""
    import torch

    return torch.cuda.is_available()


def start(_: Path) -> Answer:
    """Versions, driver, card, and one training step."""
    import torch

    answer: Answer = {"torch": torch.__version__, "cuda": torch.version.cuda}
    if on_gpu():
        query = ["nvidia-smi", "--query-gpu=name,driver_version,memory.total", "--format=csv,noheader"]
        answer["card"] = subprocess.run(query, capture_output=True, text=True).stdout.strip()
    t = tiny("auto")
    return {**answer, **t.describe(), "packed": t.packed, "loss": losses(t, 0, 1)[0]}


def numbers(_: Path) -> Answer:
    """The losses of 20 steps against those of the engine native."""
    answer: Answer = {}
    for precision, allowed in (("f32", 1e-3), ("bf16", 0.03)):
        worst = max(abs(a - b) for a, b in zip(losses(tiny(precision), 0, 20), expected()["losses"]))
        answer[precision] = worst
        check(worst <= allowed, f"the losses in {precision} differ by {worst:.2g}, more than {allowed}")
    return answer


def write_model(folder: Path, size: str) -> Path:
    """Writes a model with random weights, made on the device."""
    import torch
    from transformers import LlamaConfig, LlamaForCausalLM

    shapes = {
        "1b": (2048, 5632, 22, 32, 4, 32000),
        "8b": (4096, 14336, 32, 32, 8, 128256),
        "tiny": (128, 256, 2, 4, 2, 512),
    }
    hidden, inner, layers, heads, kv, vocab = shapes[size if on_gpu() else "tiny"]
    config = LlamaConfig(
        hidden_size=hidden, intermediate_size=inner, num_hidden_layers=layers, num_attention_heads=heads, num_key_value_heads=kv,
        vocab_size=vocab, max_position_embeddings=4096, dtype="bfloat16",
    )
    torch.manual_seed(1)
    torch.set_default_dtype(torch.bfloat16)
    with torch.device("cuda" if on_gpu() else "cpu"):
        model = LlamaForCausalLM(config)
    torch.set_default_dtype(torch.float32)
    model.save_pretrained(folder / size)
    del model
    if on_gpu():
        torch.cuda.empty_cache()
    return folder / size


def batch(rows: int, length: int, vocabulary: int, seed: int, mixed: bool) -> list[Answer]:
    """Returns random sequences, of the given length or between a tenth of it and all."""
    import random

    r = random.Random(seed)
    lengths = [r.randint(length // 10, length) if mixed and i else length for i in range(rows)]
    return [{"tokens": [r.randrange(vocabulary) for _ in range(n)], "loss": [[1, n]]} for n in lengths]


class Plain:
    """What people write with PEFT themselves: padded rows with a mask, autocast, AdamW."""

    def __init__(self, model: Path) -> None:
        import torch
        from peft import LoraConfig, get_peft_model
        from transformers import AutoModelForCausalLM

        self.device = "cuda" if on_gpu() else "cpu"
        base = AutoModelForCausalLM.from_pretrained(model, dtype=torch.bfloat16).to(self.device)
        base.config.use_cache = False
        self.model = get_peft_model(base, LoraConfig(r=16, lora_alpha=32, target_modules="all-linear", task_type="CAUSAL_LM"))
        self.optimizer = torch.optim.AdamW([p for p in self.model.parameters() if p.requires_grad], lr=1e-4)

    def step(self, rows: list[Answer]) -> float:
        import torch

        width = max(len(s["tokens"]) for s in rows)
        ids = torch.tensor([s["tokens"] + [0] * (width - len(s["tokens"])) for s in rows], device=self.device)
        mask = torch.tensor([[1] * len(s["tokens"]) + [0] * (width - len(s["tokens"])) for s in rows], device=self.device)
        with torch.autocast(self.device, dtype=torch.bfloat16):
            loss = self.model(input_ids=ids, attention_mask=mask, labels=ids.masked_fill(mask == 0, -100)).loss
        loss.backward()
        torch.nn.utils.clip_grad_norm_(self.model.parameters(), 1.0)
        self.optimizer.step()
        self.optimizer.zero_grad(set_to_none=True)
        return float(loss)


def speed(scratch: Path) -> Answer:
    """Tokens per second and memory against plain PEFT, in turns, with rows of mixed lengths."""
    import torch

    model, gpu = write_model(scratch, "1b"), on_gpu()
    length, vocabulary, rounds = (1024, 32000, 8) if gpu else (64, 512, 3)
    ours, plain = trainer(model, "bf16"), Plain(model)
    spent: dict[str, list[float]] = {"ours": [], "plain": []}
    peak = dict.fromkeys(spent, 0)
    for i in range(rounds + 2):
        rows = batch(8, length, vocabulary, i, mixed=True)
        for name, run in (("ours", lambda: ours.step([rows], i, 1e-4, 1.0)), ("plain", lambda: plain.step(rows))):
            if gpu:
                torch.cuda.reset_peak_memory_stats()
                held = torch.cuda.memory_allocated()
            began = time.perf_counter()
            run()
            if gpu:
                torch.cuda.synchronize()
                peak[name] = max(peak[name], torch.cuda.max_memory_allocated() - held)
            if i >= 2:
                spent[name].append(sum(len(s["tokens"]) for s in rows) / (time.perf_counter() - began))
    rate = {name: sorted(v)[len(v) // 2] for name, v in spent.items()}
    ratio = rate["ours"] / rate["plain"]
    if gpu:
        check(ratio >= 1, f"it reaches {ratio:.2f} times the speed of plain PEFT")
    return {"tokens_per_second": rate, "ratio": ratio, "activation_bytes": peak}


def memory(scratch: Path) -> Answer:
    """The planned memory against the measured one."""
    model = write_model(scratch, "1b")
    return {p: used_by("1b " + p, model, p) for p in ("bf16", "int4")}


def used_by(name: str, model: Path, precision: str) -> Answer:
    """Trains with rows of full length and returns the memory that the device lost."""
    import torch

    t, rows = None, 4 if name.startswith("8b") else 8
    length, vocabulary = (1024, 32000) if on_gpu() else (64, 512)
    more = {"precision": precision} if precision == "bf16" else {"precision": "auto", "quantization": precision}
    try:
        t = trainer(model, **more)
    except Exception as e:
        if getattr(e, "code", "") != "QUANTIZATION_UNSUPPORTED":
            raise
        return {"skipped": str(e)}
    began = time.perf_counter()
    for i in range(3):
        began = time.perf_counter()
        t.step([batch(rows, length, vocabulary, i, mixed=False)], i, 1e-4, 1.0)
    answer: Answer = {"tokens_per_second": rows * length / (time.perf_counter() - began)}
    if on_gpu():
        free, total = torch.cuda.mem_get_info()
        used, planned = total - free, expected()["memory"][name]
        answer |= {"used_bytes": used, "planned_bytes": planned, "error": planned / used - 1}
        check(abs(planned / used - 1) <= 0.15, f"the plan for {name} is wrong by {planned / used - 1:+.0%}")
        del t
        torch.cuda.empty_cache()
    return answer


def resume(scratch: Path) -> Answer:
    """A training run that is killed must continue to the same losses."""
    from tunemesh_peft import checkpoint

    whole = losses(tiny("auto"), 0, 12)
    saved = scratch / "saved"
    child = subprocess.Popen([sys.executable, __file__, "--child", str(saved)])
    while not (saved / "complete").exists():
        check(child.poll() is None, "the training ended before it was killed")
        time.sleep(0.05)
    child.kill()
    child.wait()
    t = tiny("auto")
    checkpoint.load(t, str(saved), 6)
    worst = max(abs(a - b) for a, b in zip(losses(t, 6, 12), whole[6:]))
    check(worst <= 1e-3, f"after the restart, the losses differ by {worst:.2g}")
    return {"worst_difference": worst}


def endless(saved: Path) -> None:
    """Trains 6 steps, saves a checkpoint and goes on until it is killed."""
    from tunemesh_peft import checkpoint

    t = tiny("auto")
    losses(t, 0, 6)
    saved.mkdir()
    checkpoint.capture(t, copy=False).write(str(saved))
    (saved / "complete").touch()
    while True:
        losses(t, 6, 12)


def qlora(_: Path) -> Answer:
    """Training on a quantized base follows the losses of F32."""
    answer: Answer = {}
    for kind, allowed in (("int8", 0.05), ("int4", 0.1)):
        try:
            found = losses(tiny("auto", quantization=kind), 0, 20)
        except Exception as e:
            if getattr(e, "code", "") != "QUANTIZATION_UNSUPPORTED":
                raise
            answer[kind] = "skipped: " + str(e)
            continue
        answer[kind] = max(abs(a - b) for a, b in zip(found, expected()["losses"]))
        check(answer[kind] <= allowed, f"the losses in {kind} differ by {answer[kind]:.2g}, more than {allowed}")
    return answer


def export(scratch: Path) -> Answer:
    """The exported adapter gives the same loss, loaded by PEFT itself and in an evaluation."""
    import torch
    from peft import PeftModel
    from transformers import AutoModelForCausalLM

    from tunemesh_peft import checkpoint

    t = tiny("f32")
    losses(t, 0, 10)
    checkpoint.export(t, str(scratch / "adapter"), torch.float32, {})
    shutil.copy(HERE / "expected/initial/adapter_config.json", scratch / "adapter")
    row = expected()["steps"][0][0][0]
    want = t.loss([row])
    model = PeftModel.from_pretrained(AutoModelForCausalLM.from_pretrained(HERE / "expected/model"), scratch / "adapter")
    ids = torch.tensor([row["tokens"]])
    first = row["loss"][0][0]
    labels = ids.clone()
    labels[:, :first] = -100
    with torch.no_grad():
        loss = float(model(input_ids=ids, labels=labels).loss)
    off = abs(loss - want["loss_sum"] / want["targets"])
    check(off <= 1e-3, f"the loss of the exported adapter differs by {off:.2g}")
    e = trainer(HERE / "expected/model", "f32", initial=str(scratch / "adapter"), evaluate=True)
    prompt, answer = row["tokens"][:first], row["tokens"][first:]
    (scores,) = e.score([prompt], [answer, answer[:1]])["scores"]
    apart = abs(scores[0] + want["loss_sum"]) / want["targets"]
    check(apart <= 1e-3, f"the evaluation finds a loss that differs by {apart:.2g}")
    return {"difference": off, "evaluation": apart, "answer": e.answer([prompt, prompt[1:]], [8, 8], [])["answers"][0]}


def large(scratch: Path) -> Answer:
    """A model of 8 billion parameters, made on the card."""
    model = write_model(scratch, "8b")
    return {p: used_by("8b " + p, model, p) for p in ("bf16", "int4")}


def dpo(_: Path) -> Answer:
    """Preference training of all weights against the losses and rewards that TRL has recorded."""
    folder = TRAINER / "stage/training/trltest"
    record = json.loads((folder / "record.json").read_text())
    rows, beta = record["dpo"]["rows"], record["beta"]
    chosen, rejected = ([{"tokens": r[k]["tokens"], "loss": [[r[k]["from"], len(r[k]["tokens"])]]} for r in rows] for k in ("answer", "rejected"))
    t = trainer(folder / "model", "f32", method="full")

    def advantages() -> list[float]:
        return [b - a for a, b in zip(t.losses(chosen)["losses"], t.losses(rejected)["losses"])]

    before, worst = advantages(), 0.0
    for i, want in enumerate(record["dpo"]["steps"]):
        margins = [beta * (now - then) for now, then in zip(advantages(), before)]
        loss = sum(math.log1p(math.exp(-m)) for m in margins) / len(margins)
        worst = max(worst, abs(loss - want["loss"]), abs(sum(margins) / len(margins) - want["margin"]))
        pulls = [beta / (1 + math.exp(m)) for m in margins]
        pairs = [{**s, "weights": [w]} for c, r, p in zip(chosen, rejected, pulls) for s, w in ((c, p), (r, -p))]
        t.step([pairs], i, record["rate"], 1.0, len(rows))
    check(worst <= 1e-3, f"the losses or rewards differ from TRL's by {worst:.2g}")
    return {"worst_difference": worst, "last_margin": sum(margins) / len(margins)}


class Fault(Exception):
    """A result that is not as it should be."""


def check(ok: bool, message: str) -> None:
    """Raises a Fault unless ok."""
    if not ok:
        raise Fault(message)


# The steps in their order, each with its time limit in seconds. Together they take at most 10 minutes.
STEPS: list[tuple[Callable[[Path], Answer], int]] = [
    (start, 60), (numbers, 50), (speed, 100), (memory, 80), (resume, 60), (qlora, 50), (export, 30), (large, 140), (dpo, 30),
]


def main() -> int:
    """Runs the chosen steps. Returns the exit code."""
    os.environ["PYTHONPATH"] = os.pathsep.join([str(PACKAGE), *filter(None, [os.environ.get("PYTHONPATH")])])
    os.environ.update(HF_HUB_OFFLINE="1", TOKENIZERS_PARALLELISM="false", PYTHONDONTWRITEBYTECODE="1", TQDM_DISABLE="1")
    os.environ.setdefault("PYTORCH_ALLOC_CONF", "expandable_segments:True")
    patience = 1 if shutil.which("nvidia-smi") else 10  # importing torch alone can take a minute on a busy CPU
    failed, end = False, time.monotonic()
    for step, limit in STEPS:
        if sys.argv[1:] and step.__name__ not in sys.argv[1:]:
            continue
        began = time.monotonic()
        end += limit * patience  # a step may also use the time that those before it have left
        limit = round(end - began)
        try:
            p = subprocess.run([sys.executable, __file__, "--step", step.__name__], capture_output=True, text=True, timeout=limit)
            lines = [line for line in p.stdout.splitlines() if line.startswith("{")]
            result = json.loads(lines[-1]) if lines else {"fault": (p.stderr.strip().splitlines() or [f"exit status {p.returncode}"])[-1]}
        except subprocess.TimeoutExpired:
            result = {"fault": f"not done after {limit} s"}
        failed = failed or "fault" in result
        print(json.dumps({"step": step.__name__, "ok": "fault" not in result, "seconds": round(time.monotonic() - began, 1), **result}), flush=True)
    return 1 if failed else 0


def one(name: str) -> int:
    """Runs a single step in this process."""
    with tempfile.TemporaryDirectory() as scratch:
        try:
            print(json.dumps(next(s for s, _ in STEPS if s.__name__ == name)(Path(scratch))))
        except Fault as e:
            print(json.dumps({"fault": str(e)}))
    return 0


if __name__ == "__main__":
    if sys.argv[1:2] == ["--step"]:
        sys.exit(one(sys.argv[2]))
    if sys.argv[1:2] == ["--child"]:
        endless(Path(sys.argv[2]))
    sys.exit(main())
