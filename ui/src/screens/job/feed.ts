import { useEffect, useState, useSyncExternalStore } from "react";
import { curves, logAfter } from "../../api/calls.ts";
import { Problem } from "../../api/http.ts";
import { onMetrics } from "../../api/live.ts";
import type { Curve, Event } from "../../api/types.ts";
import { join, type Point } from "../../parts/curve.ts";
import { chosen, type Chosen } from "./chosen.ts";

/** How many lines of the log the page keeps. */
const mostLines = 5000;

/** After so many live points the server thins the curve again, so that the page does not grow. */
const mostPoints = 3000;

/** What a job reports, live: its curves, its progress and its log. */
export class Feed {
  lines: Event[] = [];
  forgotten = 0; // lines that were dropped for newer ones
  latest: Event | undefined; // newest metrics of the training
  progress = new Map<string, Event>(); // newest progress of each stage
  chosen = new Map<string, Chosen>(); // settings by field
  loaded: Curve[] | undefined; // nothing before the first response
  private added: Event[] = [];
  private listeners = new Set<() => void>();
  private version = 0;
  private frame = 0;

  load(curves: Curve[]) {
    this.loaded = curves;
    // What came while the response was on its way may be newer than the response.
    this.added = this.added.filter((e) => newer(e, curves));
    this.tell();
  }

  /** Adds metrics and progress. It returns whether the curves should be loaded, for the first time or again. */
  report(events: Event[]): boolean {
    for (const e of events) {
      if (e.progress && e.stage) this.progress.set(e.stage, e);
      if (e.loss !== undefined) this.latest = e;
      if (e.step !== undefined && (e.loss !== undefined || e.eval_loss !== undefined)) this.added.push(e);
    }
    this.tell();
    return !this.loaded || this.added.length > mostPoints;
  }

  log(lines: Event[]) {
    if (lines.length === 0) return;
    for (const setting of lines.map(chosen)) if (setting) this.chosen.set(setting.field, setting);
    this.lines = this.lines.concat(lines);
    const over = this.lines.length - mostLines;
    if (over > 0) {
      this.forgotten += over;
      this.lines = this.lines.slice(over);
    }
    this.tell();
  }

  /** A curve over all attempts. The newest steps alone would be misleading, so there is none before the
   * others are loaded. */
  curve(name: "loss" | "eval_loss"): Point[] {
    if (!this.loaded) return [];
    const attempts = new Map<number, Point[]>();
    for (const c of this.loaded) {
      if (c.name === name) attempts.set(c.fence, c.steps.map((step, i) => ({ step, value: c.values[i]! })));
    }
    for (const e of this.added) {
      const value = e[name];
      if (value === undefined) continue;
      const points = attempts.get(e.fence ?? 0) ?? [];
      if (points.length === 0 || points.at(-1)!.step < e.step!) points.push({ step: e.step!, value });
      attempts.set(e.fence ?? 0, points);
    }
    return join([...attempts].sort(([a], [b]) => a - b).map(([, points]) => points));
  }

  /** Many changes in one frame cause one redraw. */
  private tell() {
    this.frame ||= requestAnimationFrame(() => {
      this.frame = 0;
      this.version++;
      for (const listener of this.listeners) listener();
    });
  }

  subscribe = (listener: () => void) => {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  };

  snapshot = () => this.version;
}

const newer = (e: Event, curves: Curve[]) =>
  !curves.some((c) => c.fence === e.fence && (c.name === "loss" ? e.loss !== undefined : e.eval_loss !== undefined) && c.steps.at(-1)! >= e.step!);

/** Follows a job while the component is shown. */
export function useFeed(id: string, jobs: boolean): { feed: Feed; version: number } {
  const [feed, setFeed] = useState(() => new Feed());
  useEffect(() => {
    const next = new Feed();
    setFeed(next);
    let loading = false;
    let again: ReturnType<typeof setTimeout> | undefined;
    async function load() {
      loading = true;
      clearTimeout(again);
      try {
        next.load(await curves(id));
        loading = false;
      } catch (e) {
        if (e instanceof Problem && e.passing) again = setTimeout(load, 3000);
      }
    }
    void load();
    const stop = onMetrics(id, (events) => {
      if (events.length === 0 || (next.report(events) && !loading)) void load();
    });
    return () => {
      clearTimeout(again);
      stop();
    };
  }, [id]);

  // The log is read in short requests, so that it takes no connection from other tabs.
  useEffect(() => {
    const stop = new AbortController();
    async function read() {
      while (!stop.signal.aborted) {
        try {
          if (!document.hidden) feed.log(await logAfter(id, feed.lines.at(-1)?.seq ?? 0, stop.signal));
        } catch {
          // The page says so, and the next request continues.
        }
        if (!jobs) return;
        await new Promise((resolve) => setTimeout(resolve, 3000));
      }
    }
    void read();
    return () => stop.abort();
  }, [feed, id, jobs]);

  const version = useSyncExternalStore(feed.subscribe, feed.snapshot);
  return { feed, version };
}
