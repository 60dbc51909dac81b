const digits = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";

/** An id for a new job. Sent twice, it still makes one job. */
export function newJobID(now = Date.now()): string {
  let time = "";
  for (let i = 0; i < 10; i++, now = Math.floor(now / 32)) time = digits[now % 32] + time;
  return "job_" + time + Array.from(crypto.getRandomValues(new Uint8Array(16)), (b) => digits[b % 32]).join("");
}
