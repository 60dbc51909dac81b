"""Stands in for PyTorch where it is not installed. It opens ports where gloo does, and refuses what would
open one to the network. The engine starts as usual, but then answers each request with nothing."""

import importlib.metadata
import os
import socket
import sys
import time
from pathlib import Path
from unittest import mock

ports = []
exchanged = []
# If set, a stranger has taken the connection of the second worker. The first one notes here what it does.
NOTE = os.environ.get("STRANGER_NOTE")


def until(condition):
    while not condition():
        time.sleep(0.01)


def note(what):
    if NOTE and os.environ["RANK"] == "0":
        with open(NOTE, "a") as f:
            f.write(what)


class FileStore:
    def __init__(self, path, _count):
        assert os.stat(os.path.dirname(path)).st_mode & 0o077 == 0, "other users can reach the store"
        self.path = path

    def file(self, key):
        return Path(self.path + key.replace("/", "-"))

    def set(self, key, _value):
        self.file(key).touch()

    def wait(self, keys, _timeout):
        if exchanged:
            note("waits")
        until(lambda: all(self.file(key).exists() for key in keys))


def new_group(**_):
    assert os.environ["GLOO_SOCKET_IFNAME"] == "lo" and os.environ["NCCL_SOCKET_IFNAME"] == "=lo", "the network can reach the workers"
    assert os.environ["NCCL_RAS_ENABLE"] == "0" and "NCCL_COMM_ID" not in os.environ, "NCCL answers strangers"
    assert os.environ["TORCH_GLOO_LAZY_INIT"] == "0", "gloo connects later"
    ports.append(socket.create_server(("127.0.0.1", 0)))


def init_process_group(_backend, store=None, **_):
    assert isinstance(store, FileStore), "PyTorch's own store listens on all interfaces"
    new_group()


def all_to_all_single(*_, **__):
    exchanged.append(True)
    if NOTE and os.environ["RANK"] == "1":
        until(lambda: os.path.exists(NOTE))
        raise TimeoutError("the first worker does not answer")


def run(link, _workers):
    note("serves")
    while True:
        request = link.receive()
        link.answer({"ok": {}})
        if request["op"] == "close":
            return 0


print("a line before the engine starts", end="")
importlib.metadata.version = lambda _: "2.13.0"
torch = mock.Mock()
torch.distributed = mock.Mock(
    spec=[], FileStore=FileStore, new_group=new_group, init_process_group=init_process_group, all_to_all_single=all_to_all_single
)
sys.modules.update({
    "torch": torch,
    "torch.distributed": torch.distributed,
    "torch.distributed.device_mesh": mock.Mock(),
    "tunemesh_peft.serve": mock.Mock(run=run),
})
