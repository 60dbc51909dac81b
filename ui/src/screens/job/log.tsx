import { useEffect, useMemo, useRef, useState } from "react";
import type { Event } from "../../api/types.ts";
import { clock, count, moment } from "../../parts/format.ts";
import type { Feed } from "./feed.ts";

/** The job's log, live. It stays at the newest line unless someone scrolls up. */
export function Log({ feed }: { feed: Feed }) {
  const [search, setSearch] = useState("");
  const [trouble, setTrouble] = useState(false);
  const box = useRef<HTMLDivElement>(null);
  const follow = useRef(true);
  const lines = useMemo(() => {
    const text = search.toLowerCase();
    return feed.lines.filter((e) => (!trouble || e.level !== "info") && (!text || words(e).toLowerCase().includes(text))).slice(-1000);
  }, [feed.lines, search, trouble]);
  // New metrics draw the page again several times a second, but not these lines.
  const shown = useMemo(
    () =>
      lines.map((e) => (
        <p key={e.seq} className={e.level === "error" ? "failed" : e.level === "warn" ? "waiting" : undefined}>
          <time title={moment(e.timestamp)}>{clock(new Date(e.timestamp))}</time> <span className="second">{e.stage || "job"}</span> {words(e)}
        </p>
      )),
    [lines],
  );

  useEffect(() => {
    if (follow.current && box.current) box.current.scrollTop = box.current.scrollHeight;
  }, [lines]);

  if (feed.lines.length === 0) return null;
  return (
    <section className="section">
      <div className="title">
        <h2>Log</h2>
        <label className="second">
          <input type="checkbox" checked={trouble} onChange={(e) => setTrouble(e.target.checked)} /> Warnings and errors only
        </label>
        <input type="search" aria-label="Search the log" placeholder="Search" value={search} onChange={(e) => setSearch(e.target.value)} />
      </div>
      <div
        ref={box}
        className="log"
        tabIndex={0}
        role="log"
        aria-label="Log"
        aria-live="off"
        onScroll={({ currentTarget: b }) => (follow.current = b.scrollHeight - b.scrollTop - b.clientHeight < 40)}
      >
        {feed.forgotten > 0 && (
          <p className="second">
            {count(feed.forgotten)} older lines are not shown. The command <code>tunemesh job logs</code> prints them all.
          </p>
        )}
        {shown}
        {lines.length === 0 && <p className="second">No line matches.</p>}
      </div>
    </section>
  );
}

function words(e: Event): string {
  const message = e.message || (e.to ? e.to : "");
  return e.error_code && !message.includes(e.error_code) ? `${message} (${e.error_code})` : message;
}
