const stages = ["dataset", "validation", "preprocessing", "training", "evaluation", "export"];

// No node has so many GPUs, so the jobs wait until they are cancelled.
const pipeline = {
  stages: stages.map((name) => ({ name, command: ["true"], requires: { gpus: 99 } })),
  edges: stages.slice(1).map((to, i) => ({ from: stages[i], to })),
};

/** Submits jobs and cancels them, many at a time, until the list of a mesh has `count` more. */
export async function manyJobs(mesh, count) {
  const dataset = await mesh.post("/datasets?name=tickets.csv", "text,label\nthe printer is on fire,hardware\n");
  let next = 0;
  async function submit() {
    while (next < count) {
      const name = `tickets, attempt ${++next}`;
      const { id } = await patiently(() => mesh.post("/jobs", { name, dataset_id: dataset.id, pipeline }));
      await patiently(() => mesh.post(`/jobs/${id}/cancel`, {}));
    }
  }
  await Promise.all(Array.from({ length: 32 }, submit));
}

/** A busy machine may lose its leader for a moment. */
async function patiently(call) {
  for (let left = 20; ; left--) {
    try {
      return await call();
    } catch (e) {
      if (left === 0 || !e.message.includes(" 503 ")) throw e;
      await new Promise((resolve) => setTimeout(resolve, 500));
    }
  }
}
