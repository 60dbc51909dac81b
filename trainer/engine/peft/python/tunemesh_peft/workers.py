"""Communication between the workers. The stage starts them: see workers.go.

Only tensors pass between them. PyTorch's functions for objects would let the sender run code."""

from __future__ import annotations

import contextlib
import datetime
import json
import os
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import torch
import torch.distributed as dist
from torch.distributed.device_mesh import DeviceMesh, init_device_mesh

from . import ports
from .protocol import ENV_FAILURE, ENV_STORE


def backend() -> str:
    """Returns the backend for torch.distributed: NCCL for GPUs (also the name of RCCL on
    ROCm), gloo for CPUs."""
    return "cpu:gloo,cuda:nccl" if torch.cuda.is_available() else "gloo"


@dataclass
class Workers:
    """This worker and its connection to the others."""

    rank: int = 0
    count: int = 1
    local_rank: int = 0
    control: Any = None  # a gloo process group for sums and for waiting

    @staticmethod
    def join() -> Workers:
        """Joins the other workers, if there are any. Afterwards no port of gloo is open."""
        if not os.environ.get(ENV_STORE):
            return Workers()
        rank, count = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"])
        # PyTorch's default store is a server that obeys everybody. This file is in a private folder.
        store, patience = dist.FileStore(os.environ[ENV_STORE], count), datetime.timedelta(minutes=30)

        def meet(point: str) -> None:
            store.set(f"{point}/{rank}", "")
            store.wait([f"{point}/{other}" for other in range(count)], patience)

        kinds = backend()
        meet("started")  # otherwise a port would be open while the slowest worker imports torch
        dist.init_process_group(kinds, store=store, rank=rank, world_size=count, timeout=patience)
        # A worker may take any time for what it does alone, such as loading the model.
        control = dist.new_group(backend="gloo", timeout=datetime.timedelta(days=7))
        # gloo takes the first connection that claims to be a worker's. If a stranger was faster, the
        # real worker hears nothing on its own connection. So nobody goes on until all have heard all.
        for group in (None, control):
            dist.all_to_all_single(torch.zeros(count), torch.zeros(count), group=group)
        ports.close_all()
        meet("joined")
        return Workers(rank=rank, count=count, local_rank=rank, control=control)

    @property
    def is_first(self) -> bool:
        """Whether this is the worker that answers the stage and writes files."""
        return self.rank == 0

    def total(self, *values: float) -> list[float]:
        """Returns the sums of the values over all workers, in double precision."""
        if self.count == 1:
            return list(values)
        t = torch.tensor(values, dtype=torch.float64)
        dist.all_reduce(t, group=self.control)
        return t.tolist()

    def sum_gradients(self, parameters: list[torch.nn.Parameter]) -> None:
        """Replaces each gradient by its sum over all workers. This happens once per step, after the
        last backward pass, so that a worker can repeat a part of its work alone."""
        if self.count == 1:
            return
        pending = []
        for p in parameters:
            if p.grad is None:
                p.grad = torch.zeros_like(p)
            pending.append(dist.all_reduce(p.grad, async_op=True))
        for work in pending:
            work.wait()

    def mesh(self, kind: str) -> DeviceMesh:
        """Returns all workers as a mesh of devices, for sharding."""
        return init_device_mesh(kind, (self.count,))

    @contextlib.contextmanager
    def in_turn(self) -> Iterator[None]:
        """Lets one worker after the other run the body. If one fails, the others still get their turn."""
        for _ in range(self.rank):
            dist.barrier(group=self.control)
        try:
            yield
        finally:
            for _ in range(self.rank, self.count):
                dist.barrier(group=self.control)

    def first_failure(self, own: dict[str, Any]) -> dict[str, Any]:
        """Returns why the first worker failed that did. When one fails, the others lose the connection
        to it, which says nothing about the cause."""
        path = os.environ.get(ENV_FAILURE)
        if self.count == 1 or not path:
            return own
        draft = f"{path}.{self.rank}"
        with open(draft, "w") as f:
            json.dump(own, f)
        with contextlib.suppress(OSError):
            os.link(draft, path)  # complete from the start, and only one worker can do it
        with open(path if os.path.exists(path) else draft) as f:
            return json.load(f)
