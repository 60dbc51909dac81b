import type { Plan, StagePlan } from "../../api/types.ts";
import { Link } from "../../app/router.tsx";
import { memory, plural, roughly, sentence } from "../../parts/format.ts";

/** Between 3 min and 8 min. Below a minute the lower end says nothing. */
function range(from: number, to: number): string {
  const [low, high] = [roughly(from), roughly(to)];
  if (low === high) return sentence(high);
  return low === roughly(0) ? `At most ${high}` : `Between ${low} and ${high}`;
}

/** Will it fit, where will it run, and how long will it take? */
export function Fit({ plan }: { plan?: Plan }) {
  const stages = plan?.stages ?? [];
  return stages.map((s) => <One key={s.stage} of={s} several={stages.length > 1} />);
}

function One({ of, several }: { of: StagePlan; several: boolean }) {
  const { time } = of;
  const able = of.nodes?.filter((n) => n.can_run) ?? [];
  const gpu = of.settings?.find((s) => s.field === "training.gpus");
  return (
    <>
      <section className="section">
        <h2>{several ? `${sentence(of.stage)}: where it runs` : "Where it runs"}</h2>
        {of.waits ? (
          <p className="waiting">It would wait: {of.waits}</p>
        ) : (
          <p className="big">{able.length === 1 ? `Fits on ${able[0]!.node_name}` : `Fits on ${plural(able.length, "node")}`}</p>
        )}
        <ul className="nodes-list">
          {of.nodes?.map((n) => (
            <li key={n.node_name}>
              {!(n.can_run && able.length === 1) && <span className={n.can_run ? undefined : "second"}>{n.node_name}</span>}
              <span className="second">{n.can_run ? n.reason : `Cannot run it: ${n.reason}`}</span>
            </li>
          ))}
        </ul>
        {gpu?.value === "0" && <p className="second">No GPU is used: {gpu.reason}</p>}
      </section>
      <section className="section">
        <h2>{time?.gpu_hours ? "Training time and cost" : "Training time"}</h2>
        {time ? (
          <>
            <p className="big">
              {sentence(roughly(time.seconds))}
              {time.gpu_hours && `, ${Math.max(time.gpu_hours, 0.1).toFixed(1)} GPU-hours`}
            </p>
            <p className="second">
              {range(time.at_least, time.at_most)}
              {time.measured_by ? (
                <>
                  , as measured by <Link href={`/jobs/${time.measured_by}`}>an earlier job</Link>
                </>
              ) : (
                `. ${sentence(time.basis)}`
              )}
            </p>
          </>
        ) : (
          <p className="second">Not known for this data yet</p>
        )}
      </section>
      {of.memory && of.memory.length > 0 && (
        <section className="section">
          <h2>Memory</h2>
          <table className="ledger">
            <tbody>
              {of.memory.map((m) => (
                <tr key={m.name}>
                  <th scope="row">{sentence(m.name)}</th>
                  <td className="number">{memory(m.bytes)}</td>
                </tr>
              ))}
              <tr className="sum">
                <th scope="row">At most</th>
                <td className="number">{memory(of.memory_bytes ?? 0)}</td>
              </tr>
            </tbody>
          </table>
        </section>
      )}
    </>
  );
}
