import { useQuery } from "@tanstack/react-query";
import { plan, settings } from "../../api/calls.ts";
import type { JobDetail } from "../../api/types.ts";
import { flat } from "../../parts/flat.ts";
import { sentence, setting, words } from "../../parts/format.ts";
import type { Chosen } from "./chosen.ts";

/** The settings that the job really uses: those that were given, and those that the training chose
 * itself, with the reason. Before the training begins, they are those of the plan. */
export function Settings({ job, chosen }: { job: JobDetail; chosen: Map<string, Chosen> }) {
  const fields = new Set(useQuery(settings).data?.map((f) => f.path));
  const planned = useQuery({ ...plan({ dataset_id: job.dataset_id, config: job.config, pipeline: job.pipeline }), staleTime: Infinity, retry: false }).data;
  const given = flat(job.config ?? {});
  const list: Chosen[] = [...given].map(([field, value]) => ({ field, value, why: "" }));
  for (const s of planned?.stages?.flatMap((stage) => stage.settings ?? []) ?? []) {
    if (given.has(s.field) || !fields.has(s.field)) continue;
    list.push(chosen.get(s.field) ?? { field: s.field, value: s.value, why: s.reason });
  }
  if (list.length === 0) return null;
  return (
    <section className="section">
      <h2>Settings</h2>
      <dl className="settings">
        {list.map((s) => (
          <div key={s.field}>
            <dt title={s.field}>{sentence(words(s.field.split(".").at(-1)!))}</dt>
            <dd>{setting(s.value)}</dd>
            {s.why && <dd className="second why">{sentence(s.why)}</dd>}
          </div>
        ))}
      </dl>
    </section>
  );
}
