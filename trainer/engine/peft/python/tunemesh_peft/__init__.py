"""The engine peft of Tunemesh: trains and evaluates with PyTorch, Transformers and PEFT.

The training stage is another process. It decides which sequences each step gets,
the learning rate, and when to evaluate and save. It starts this package with
`python -m tunemesh_peft` (once for each worker) and sends it one request
after another over a pipe. The evaluation stage does the same. protocol.py lists the
requests.
"""
