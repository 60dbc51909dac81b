// The loss curve: joined over attempts, and smoothed. The server has thinned it.

export interface Point {
  step: number;
  value: number;
}

/** Joins the points of several attempts, given in their order. A retry continues from a checkpoint
 * and repeats steps: from its first step on, it replaces what came before. */
export function join(attempts: Point[][]): Point[] {
  let out: Point[] = [];
  for (const points of attempts) {
    const first = points[0];
    if (!first) continue;
    const kept = out.findLastIndex((p) => p.step < first.step) + 1;
    out = out.slice(0, kept).concat(points);
  }
  return out;
}

/** A moving average that weights the latest points most. It has no bias towards the start: the
 * first value is the first point itself. The window grows with the curve, so that long jobs look as
 * calm as short ones. */
export function smooth(values: number[], window = Math.max(3, values.length / 25)): number[] {
  const keep = 1 - 1 / window;
  let sum = 0;
  let weight = 0;
  return values.map((v) => {
    sum = keep * sum + (1 - keep) * v;
    weight = keep * weight + (1 - keep);
    return sum / weight;
  });
}
