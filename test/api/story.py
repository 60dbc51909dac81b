"""Uploads a file, trains on it and downloads the adapter, with the generated Python client."""

import io
import os
import sys
import urllib.request

import httpx
from tunemesh_client import AuthenticatedClient
from tunemesh_client.api.datasets import upload_dataset
from tunemesh_client.api.jobs import get_job, list_artifacts, submit_job
from tunemesh_client.models import JobDetail, JobSpec
from tunemesh_client.types import File

client = AuthenticatedClient(os.environ["TUNEMESH_SERVER"], os.environ["TUNEMESH_TOKEN"], timeout=httpx.Timeout(90))
with open(sys.argv[1], "rb") as f:
    dataset = upload_dataset.sync(client=client, name="tickets.csv", body=File(io.BytesIO(f.read())))

spec = JobSpec.from_dict({
    "name": "python",
    "dataset_id": dataset.id,
    "config": {"training": {"max_steps": 2}},
    "pipeline": {
        "stages": [{"name": "dataset"}, {"name": "preprocessing"}, {"name": "training"}],
        "edges": [{"from": "dataset", "to": "preprocessing"}, {"from": "preprocessing", "to": "training"}],
    },
})
job = submit_job.sync(client=client, body=spec, idempotency_key="python")
again = submit_job.sync_detailed(client=client, body=spec, idempotency_key="python")
assert isinstance(job, JobDetail), job
assert again.status_code == 200 and again.parsed.id == job.id, again

while job.state in ("pending", "running"):
    job = get_job.sync(job.id, client=client, wait="60s")
assert job.state == "succeeded", job.reason

for file in list_artifacts.sync(job.id, client=client, stage="training").items:
    with urllib.request.urlopen(file.url) as response:
        assert len(response.read()) == file.size
    print(file.name)
