import { useInfiniteQuery } from "@tanstack/react-query";
import { useDeferredValue, useState } from "react";
import { tunedModels } from "../../api/calls.ts";
import type { Model } from "../../api/types.ts";
import { Link } from "../../app/router.tsx";
import { ago, bytes, moment } from "../../parts/format.ts";
import { metricTitle, score } from "../../parts/metrics.ts";
import { Pending, Trouble } from "../../parts/trouble.tsx";

/** What jobs have made of the base models. */
export function Tuned() {
  const [search, setSearch] = useState("");
  const { data, error, refetch, hasNextPage, fetchNextPage, isFetchingNextPage } = useInfiniteQuery({
    ...tunedModels(useDeferredValue(search)),
    placeholderData: (before) => before,
  });
  const list = data?.pages.flatMap((page) => page.items) ?? [];
  return (
    <section className="section">
      <div className="title">
        <h2>Tuned models</h2>
        {(search || list.length > 10) && <input type="search" aria-label="Search tuned models" placeholder="Search by name" value={search} onChange={(e) => setSearch(e.target.value)} />}
      </div>
      {!data ? (
        <Pending error={error} again={() => void refetch()} />
      ) : list.length === 0 ? (
        <p className="second">{search ? "No tuned model matches." : "Each finished job adds its model here."}</p>
      ) : (
        <table>
          <thead>
            <tr>
              <th>Job</th>
              <th className="more-facts">Base model</th>
              <th className="result">Base → tuned</th>
              <th className="number size">Size</th>
              <th className="more-facts">Owner</th>
              <th className="number more-facts">Finished</th>
              <th>
                <span className="hidden">Actions</span>
              </th>
            </tr>
          </thead>
          <tbody>
            {list.map((m) => (
              <Row key={m.name} model={m} />
            ))}
          </tbody>
        </table>
      )}
      {data && <Trouble error={error} />}
      {hasNextPage && (
        <button className="link second more" disabled={isFetchingNextPage} onClick={() => void fetchNextPage()}>
          {isFetchingNextPage ? "Loading…" : "Show more"}
        </button>
      )}
    </section>
  );
}

function Row({ model: m }: { model: Model }) {
  const { base, job_name, owner, result, size, formats } = m.tuned!;
  const scores = result?.metric && result.base !== undefined && result.tuned !== undefined && `${metricTitle(result.metric)} ${score(result.metric, result.base)} → ${score(result.metric, result.tuned)}`;
  const further = new URLSearchParams({ model: base, "training.init_adapter": m.name });
  return (
    <tr>
      <td>
        <Link href={`/jobs/${m.name}`} className="plain strong">
          {job_name || m.name}
        </Link>
        <p className="narrow second">{scores}</p>
      </td>
      <td className="more-facts">{base}</td>
      <td className="result" title={result?.verdict}>
        {scores || "–"}
      </td>
      <td className="number size">{bytes(size)}</td>
      <td className="more-facts second">{owner?.name}</td>
      <td className="number second more-facts" title={moment(m.created_at)}>
        {ago(m.created_at)}
      </td>
      <td className="actions">
        <Link href={`/try?job=${m.name}`}>Try</Link> {formats.includes("adapter") && <Link href={`/new?${further}`}>Train further</Link>}
      </td>
    </tr>
  );
}
