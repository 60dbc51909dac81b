import { useEffect, useMemo, useRef, useState, type KeyboardEvent } from "react";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import { measure, count } from "./format.ts";
import "./chart.css";

export interface Line {
  label: string;
  x: number[];
  y: number[];
  color: string; // name of a CSS variable, such as --live
  faint?: boolean; // in the background and without a value in the legend
  points?: boolean; // marks each value
}

interface Props {
  lines: Line[];
  x: string; // what the horizontal axis counts
  logarithmic?: boolean;
  height?: number;
  description: string; // for people who do not see the chart
}

/** Curves over steps. Point at the chart, or use the arrow keys, to read values. */
export function Chart({ lines, x, logarithmic = false, height = 260, description }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(undefined);
  const dark = useDark();
  const shape = JSON.stringify([lines.map((l) => [l.label, l.color, l.faint, l.points]), logarithmic, height, dark, x]);
  const [at, setAt] = useState<number | null>(null);
  const data = useMemo(() => aligned(lines), [lines]);
  const latest = useRef(data);
  latest.current = data;

  useEffect(() => {
    const host = box.current!;
    const style = getComputedStyle(host);
    const color = (name: string) => resolved(host, `var(${name})`);
    const font = `12px ${style.fontFamily}`;
    const axis: uPlot.Axis = { stroke: color("--ink-2"), font, grid: { stroke: color("--line"), width: 1 }, ticks: { show: false } };
    const u = new uPlot(
      {
        width: host.clientWidth || 600,
        height,
        legend: { show: false },
        padding: [8, 20, 0, 0],
        cursor: { y: false, points: { size: 7 }, drag: { x: true, y: false } },
        scales: {
          x: { time: false },
          y: logarithmic ? { distr: 3 } : { range: (_, low, high) => [Math.min(0, low), high > low ? high * 1.02 : high + 1] },
        },
        axes: [
          { ...axis, size: 28, values: (_, ticks) => ticks.map((v) => (Number.isInteger(v) ? count(v) : "")) },
          { ...axis, size: 44, values: (_, ticks) => ticks.map((v) => (v === null ? "" : String(Number(v.toPrecision(6))))) },
        ],
        series: [
          {},
          ...lines.map((l) => ({
            label: l.label,
            stroke: color(l.color),
            width: l.faint ? 1 : 2,
            alpha: l.faint ? 0.35 : 1,
            spanGaps: true,
            points: { show: l.points ?? false, size: 6, fill: color(l.color) },
          })),
        ],
        hooks: { setCursor: [(u) => setAt(u.cursor.idx ?? null)] },
      },
      latest.current,
      host,
    );
    plot.current = u;
    const watch = new ResizeObserver(() => u.setSize({ width: host.clientWidth, height }));
    watch.observe(host);
    return () => {
      watch.disconnect();
      u.destroy();
      plot.current = undefined;
    };
    // A new shape needs a new chart; new values do not.
  }, [shape]);

  useEffect(() => {
    const u = plot.current;
    if (!u) return;
    const { min, max } = u.scales.x!;
    const shown = u.data[0]!;
    // Someone who looks at a part of the curve keeps looking at it.
    const zoomed = min != null && max != null && shown.length > 1 && (min > shown[0]! || max < shown.at(-1)!);
    u.setData(data, !zoomed);
    if (zoomed) u.redraw();
  }, [data]); // not for each movement of the mouse

  function move(e: KeyboardEvent) {
    const u = plot.current;
    const xs = data[0];
    if (!u || !xs.length || !["ArrowLeft", "ArrowRight", "Home", "End"].includes(e.key)) return;
    e.preventDefault();
    const step = Math.max(1, Math.round(xs.length / 100));
    const from = at ?? xs.length - 1;
    const to = { ArrowLeft: from - step, ArrowRight: from + step, Home: 0, End: xs.length - 1 }[e.key]!;
    const i = Math.min(xs.length - 1, Math.max(0, to));
    u.setCursor({ left: u.valToPos(xs[i]!, "x"), top: 1 });
  }

  const xs = data[0];
  const shown = at !== null && at < xs.length ? at : xs.length - 1;
  return (
    <figure className="chart">
      <figcaption>
        {lines.map((l, i) =>
          l.faint ? null : (
            <span key={l.label}>
              <i className={l.points ? "dot" : ""} style={{ color: `var(${l.color})` }} />
              {l.label} <b>{value(data[i + 1]!, shown)}</b>
            </span>
          ),
        )}
        {xs.length > 0 && (
          <span className="second">
            at {x} {count(xs[shown]!)}
          </span>
        )}
      </figcaption>
      <div ref={box} role="img" aria-label={description} tabIndex={0} onKeyDown={move} onBlur={() => plot.current?.setCursor({ left: -10, top: -10 })} />
    </figure>
  );
}

/** The value at an index, or the last one before it. */
function value(of: ArrayLike<number | null | undefined>, at: number): string {
  for (let i = at; i >= 0; i--) {
    const v = of[i];
    if (v !== null && v !== undefined) return measure(v);
  }
  return "–";
}

/** Brings lines with different x values onto one axis. */
function aligned(lines: Line[]): uPlot.AlignedData {
  const same = lines.every((l) => l.x === lines[0]?.x);
  if (same) return [lines[0]?.x ?? [], ...lines.map((l) => l.y)];
  return uPlot.join(lines.map((l) => [l.x, l.y])) as uPlot.AlignedData;
}

/** A canvas does not know CSS variables. */
function resolved(host: HTMLElement, color: string): string {
  const probe = document.createElement("span");
  probe.style.color = color;
  host.append(probe);
  const found = getComputedStyle(probe).color;
  probe.remove();
  return found;
}

const query = window.matchMedia("(prefers-color-scheme: dark)");

function useDark(): boolean {
  const [dark, setDark] = useState(query.matches);
  useEffect(() => {
    const changed = () => setDark(query.matches);
    query.addEventListener("change", changed);
    return () => query.removeEventListener("change", changed);
  }, []);
  return dark;
}
