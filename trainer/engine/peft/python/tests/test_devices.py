"""Tests what depends on the device, with a torch that pretends to have other devices."""

from __future__ import annotations

import os
import sys
import unittest
from typing import Any
from unittest import mock

import torch

from tunemesh_peft import batch, checkpoint, device, quantization, serve, workers
from tunemesh_peft.protocol import EngineError, Open


def gpu(bf16: bool = True, cuda: bool = True) -> Any:
    """Makes torch behave as on a machine with a GPU, or without one."""
    return mock.patch.multiple(
        torch.cuda,
        is_available=lambda: cuda,
        set_device=mock.DEFAULT,
        get_device_name=lambda index: f"GPU {index}",
        is_bf16_supported=lambda including_emulation=True: bf16 or including_emulation,
    )


class Choice(unittest.TestCase):
    def test_auto_is_cuda_then_mps_then_cpu(self) -> None:
        for cuda, mps, want in ((True, True, "cuda"), (False, True, "mps"), (False, False, "cpu")):
            apple = mock.patch.multiple(torch.backends.mps, is_available=lambda mps=mps: mps, is_macos_or_newer=lambda *_: True)
            with gpu(cuda=cuda), apple:
                d = device.choose("auto", "auto", 0)
            self.assertEqual((d.kind, d.dtype), (want, torch.float32 if want == "cpu" else torch.bfloat16))

    def test_a_worker_uses_the_gpu_of_its_local_rank(self) -> None:
        with gpu() as patched:
            d = device.choose("cuda", "auto", 3)
        patched["set_device"].assert_called_once_with(3)
        self.assertEqual((d.name, d.torch.index, d.fused), ("cuda:3 (GPU 3)", 3, True))

    def test_a_gpu_without_bf16_uses_f16_even_if_torch_emulates_bf16(self) -> None:
        for bf16, want in ((True, torch.bfloat16), (False, torch.float16)):
            with gpu(bf16=bf16):
                d = device.choose("cuda", "auto", 0)
            self.assertEqual((d.dtype, d.mixed), (want, True))
            self.assertIn("loss scaling" if not bf16 else "supports BF16", d.reason)

    def test_the_config_overrides_the_choice(self) -> None:
        with gpu():
            self.assertEqual(device.choose("cuda", "f32", 0).dtype, torch.float32)

    def test_a_missing_device_is_an_error(self) -> None:
        for wanted in ("cuda", "mps"):
            apple = mock.patch.object(torch.backends.mps, "is_available", lambda: False)
            with gpu(cuda=False), apple, self.assertRaises(EngineError) as raised:
                device.choose(wanted, "auto", 0)
            self.assertEqual(raised.exception.code, "NO_DEVICE")

    def test_the_error_says_if_torch_was_built_without_cuda(self) -> None:
        with mock.patch.object(torch.version, "cuda", None), mock.patch.object(torch.version, "hip", None):
            self.assertIn("built without CUDA", device.cuda_fault())

    def test_the_error_contains_that_of_the_driver(self) -> None:
        def broken() -> None:
            raise RuntimeError("driver too old\nmore")

        with mock.patch.object(torch.version, "cuda", "13.2"), mock.patch.object(torch.cuda, "init", broken):
            self.assertEqual(device.cuda_fault(), "driver too old")

    def test_the_cpu_computes_in_f32(self) -> None:
        d = device.choose("cpu", "auto", 0)
        self.assertEqual((d.dtype, d.mixed, d.fused), (torch.float32, False, None))


class Memory(unittest.TestCase):
    def at(self, kind: str) -> device.Device:
        return device.Device(torch.device(kind), kind, torch.float32, "")

    def test_the_peak_is_that_of_the_gpu_or_the_process(self) -> None:
        with mock.patch.object(torch.cuda, "max_memory_allocated", lambda d: 7):
            self.assertEqual(device.peak_bytes(self.at("cuda")), 7)
        with mock.patch.object(torch.mps, "driver_allocated_memory", lambda: 8):
            self.assertEqual(device.peak_bytes(self.at("mps")), 8)
        self.assertGreater(device.peak_bytes(self.at("cpu")), 50 << 20)  # torch alone is more

    def test_running_out_of_memory_gives_a_hint(self) -> None:
        with mock.patch("traceback.print_exc"):
            for e in (torch.OutOfMemoryError("CUDA out of memory. Tried\nmore"), MemoryError("full")):
                failure = serve._failure(e)
                self.assertEqual((failure["class"], failure["code"]), ("resources", "OUT_OF_MEMORY"))
                self.assertIn("batch_size", failure["hint"])
            self.assertEqual(serve._failure(ValueError("x"))["code"], "ENGINE_FAILED")


class Communication(unittest.TestCase):
    def test_gpus_use_nccl_and_cpus_use_gloo(self) -> None:
        for cuda, want in ((True, "cpu:gloo,cuda:nccl"), (False, "gloo")):
            with gpu(cuda=cuda):
                self.assertEqual(workers.backend(), want)

    def test_without_a_store_there_is_one_worker(self) -> None:
        with mock.patch.dict(os.environ):
            os.environ.pop("TUNEMESH_PEFT_STORE", None)
            w = workers.Workers.join()
        self.assertEqual((w.rank, w.count, w.is_first, w.total(2.5)), (0, 1, True, [2.5]))


class Quantization(unittest.TestCase):
    def open(self, **more: object) -> Open:
        return Open(model_dir="", method="lora", seed=1, device="auto", precision="auto", quantization="int4", **more)

    def at(self, kind: str) -> device.Device:
        return device.Device(torch.device(kind), kind, torch.bfloat16, "")

    def test_int4_is_nf4_with_double_quantization(self) -> None:
        for kind in ("cuda", "cpu", "mps"):
            s = quantization.settings(self.open(), self.at(kind))
            assert s is not None
            self.assertEqual(
                (s.load_in_4bit, s.bnb_4bit_quant_type, s.bnb_4bit_use_double_quant, s.bnb_4bit_compute_dtype),
                (True, "nf4", True, torch.bfloat16),
            )

    def test_an_unsupported_quantization_is_refused(self) -> None:
        import bitsandbytes

        with mock.patch.object(bitsandbytes, "supported_torch_devices", {"cpu", "cuda"}), self.assertRaises(EngineError) as raised:
            quantization.settings(self.open(), self.at("mps"))
        self.assertEqual(raised.exception.code, "QUANTIZATION_UNSUPPORTED")
        self.assertIn("mps", str(raised.exception))
        with mock.patch.dict(sys.modules, {"bitsandbytes": None}):
            self.assertIn("install peft again", quantization.unsupported("cpu"))
        with mock.patch.object(bitsandbytes, "supported_torch_devices", {"cpu", "cuda"}):
            del bitsandbytes.supported_torch_devices  # as in old versions
            self.assertEqual(quantization.unsupported("cuda"), "")
            self.assertIn("does not support cpu", quantization.unsupported("cpu"))
            bitsandbytes.supported_torch_devices = {"cpu", "cuda"}

    def test_a_quantized_model_is_not_sharded(self) -> None:
        with self.assertRaises(EngineError) as raised:
            quantization.settings(self.open(sharding="fsdp"), self.at("cuda"))
        self.assertIn("packed", str(raised.exception))

    def test_the_device_map_has_the_cpu_as_a_string(self) -> None:
        self.assertEqual(quantization.device_map(self.at("cpu")), {"": "cpu"})
        self.assertEqual(quantization.device_map(self.at("cuda")), {"": torch.device("cuda")})


class Files(unittest.TestCase):
    def test_the_first_token_is_not_a_target(self) -> None:
        self.assertEqual(batch.count_targets([{"tokens": [1, 2, 3], "loss": [[0, 3]]}]), 2)

    def test_tensor_names_omit_the_name_of_the_adapter(self) -> None:
        self.assertEqual(checkpoint.public_name("a.lora_A.default.weight"), "a.lora_A.weight")


if __name__ == "__main__":
    unittest.main()
