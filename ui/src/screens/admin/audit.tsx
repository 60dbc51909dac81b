import { useInfiniteQuery } from "@tanstack/react-query";
import { auditLog } from "../../api/calls.ts";
import type { AuditEntry } from "../../api/types.ts";
import { Link } from "../../app/router.tsx";
import { ago, moment, plural, sentence } from "../../parts/format.ts";
import { Pending, Trouble } from "../../parts/trouble.tsx";

/** Who did what, newest first. */
export function Audit() {
  const { data, error, refetch, hasNextPage, fetchNextPage, isFetchingNextPage } = useInfiniteQuery(auditLog);
  const list = data?.pages.flatMap((page) => page.items) ?? [];
  return (
    <section className="section">
      <h2>Audit log</h2>
      {!data ? (
        <Pending error={error} again={() => void refetch()} />
      ) : list.length === 0 ? (
        <p className="second">Nothing yet.</p>
      ) : (
        <table className="audit">
          <thead>
            <tr>
              <th>Who</th>
              <th>Action</th>
              <th>Result</th>
              <th className="rest">From</th>
              <th className="number">When</th>
            </tr>
          </thead>
          <tbody>
            {list.map((e) => (
              <Row key={e.seq} entry={e} />
            ))}
          </tbody>
        </table>
      )}
      {data && <Trouble error={error} />}
      {hasNextPage && (
        <button className="link second more" disabled={isFetchingNextPage} onClick={() => void fetchNextPage()}>
          {isFetchingNextPage ? "Loading…" : "Show older"}
        </button>
      )}
    </section>
  );
}

function Row({ entry: e }: { entry: AuditEntry }) {
  const done = e.result === "done" || e.result === "requested";
  return (
    <tr>
      <td>{e.name || e.user_id || e.token_id || <span className="second">Unknown</span>}</td>
      <td>
        {sentence(e.action.replaceAll("-", " "))} <Target of={e.object ?? ""} />
      </td>
      <td className={done ? "second" : "failed"}>
        {sentence(e.result)}
        {e.count ? `, ${plural(e.count, "time")}` : ""}
      </td>
      <td className="rest second">{e.address}</td>
      <td className="number second" title={moment(e.at)}>
        {ago(e.at)}
      </td>
    </tr>
  );
}

/** The object of an action. Jobs and datasets have a page, unless they were deleted. */
function Target({ of }: { of: string }) {
  const at = of.indexOf("/");
  const [kind, id] = [of.slice(0, at), of.slice(at + 1)];
  const page = { job: "/jobs/", dataset: "/data/" }[kind];
  return page ? <Link href={page + id}>{id}</Link> : <span className="second">{id}</span>;
}
