import { useQuery } from "@tanstack/react-query";
import { attempts, load } from "../../api/calls.ts";
import type { Node } from "../../api/types.ts";
import { Link } from "../../app/router.tsx";
import { ago, between, bytes, duration, memory, sentence } from "../../parts/format.ts";
import { Pending } from "../../parts/trouble.tsx";
import { active } from "./free.ts";

/** The last hour of a node, what it can do, and what it did. */
export function Details({ of: m }: { of: Node }) {
  const { data: samples = [] } = useQuery(load(m.id));
  const { data: past, error, refetch } = useQuery(attempts(m.id));
  const used = samples.map((s) => (100 * (m.capability.memory_bytes - s.memory_free_bytes)) / m.capability.memory_bytes);
  const gpu = samples.flatMap((s) => (s.gpu_percent === undefined ? [] : [s.gpu_percent]));
  const done = past?.filter((a) => !active(a)).slice(0, 8) ?? [];
  return (
    <div className="sides">
      <div>
        <h2>Last work</h2>
        {!past ? (
          <Pending error={error} again={() => void refetch()} />
        ) : done.length === 0 ? (
          <p className="second">Nothing has run here yet.</p>
        ) : (
          <ul>
            {done.map((a) => (
              <li key={a.fence}>
                <Link href={`/jobs/${a.job_id}`}>{a.job_name || a.job_id}</Link>: {a.stage}
                <span className={a.state === "succeeded" ? "second" : "failed"}>
                  {a.state === "succeeded" ? "" : `, ${a.state}`}
                  {a.started_at && a.finished_at && `, ${duration(between(a.started_at, a.finished_at))}`}
                  {a.finished_at && `, ${ago(a.finished_at)}`}
                </span>
              </li>
            ))}
          </ul>
        )}
      </div>
      <dl className="facts">
        {samples.length > 1 && (
          <>
            {gpu.length > 1 && <Spark name="GPU, last hour" values={gpu} />}
            <Spark name="CPU, last hour" values={samples.map((s) => s.cpu_percent)} />
            <Spark name="Memory, last hour" values={used} />
          </>
        )}
        <dt>Free disk</dt>
        <dd>{bytes(m.load?.disk_free_bytes ?? m.capability.disk_bytes)}</dd>
        {m.capability.gpus?.map((g) => (
          <div key={g.index} className="pair">
            <dt>GPU {g.index}</dt>
            <dd>
              {g.name}, {memory(g.memory_bytes)}
            </dd>
          </div>
        ))}
        {m.capability.engines.map((e) => (
          <div key={e.name} className="pair">
            <dt>Engine {e.name}</dt>
            <dd>{e.available ? (e.version ?? "ready") : <span className="second">{sentence(e.reason ?? "not available")}</span>}</dd>
          </div>
        ))}
        {m.capability.isolation && (
          <>
            <dt>Isolation</dt>
            <dd>{sentence(m.capability.isolation.detail)}</dd>
          </>
        )}
        <dt>ID</dt>
        <dd>
          <code>{m.id}</code>
        </dd>
      </dl>
    </div>
  );
}

/** A small curve of percentages from 0 to 100, with the latest one. */
function Spark({ name, values }: { name: string; values: number[] }) {
  const points = values.map((v, i) => `${(100 * i) / (values.length - 1)},${20 - v / 5}`).join(" ");
  return (
    <>
      <dt>{name}</dt>
      <dd className="spark">
        <svg viewBox="0 0 100 20" preserveAspectRatio="none" aria-hidden="true">
          <polyline points={points} />
        </svg>
        {Math.round(values.at(-1)!)} %
      </dd>
    </>
  );
}
