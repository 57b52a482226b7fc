// Small SVG charts that show the value under the pointer: a line with two axes, and bars for the cell of a table.

import { useState, type PointerEvent } from "react";
import { age } from "../../../src/text/format.ts";
import { clockTime } from "./format.ts";

export interface SparkProps {
  readonly title: string;
  /** The name of the card that holds the chart, if a screen has several of its kind. */
  readonly of?: string;
  /** The current value, shown in large type. */
  readonly value: string;
  readonly note?: string;
  readonly from: number;
  readonly stepMs: number;
  readonly points: readonly (number | null)[];
  readonly tone: "run" | "idle" | "bad" | "ok";
  readonly format: (value: number) => string;
  /** The top of the scale, unless a point exceeds it. */
  readonly max?: number;
}

const height = 44;
const width = 240;

export function Spark(props: SparkProps) {
  const { title, value, note, points, tone, format, from, stepMs } = props;
  const [at, setAt] = useState<number | undefined>();
  const Heading = props.of === undefined ? "h2" : "h3";
  const name = props.of === undefined ? title : `${title} in ${props.of}`;
  const numbers = points.filter((one) => one !== null);
  const top = roundTop(Math.max(props.max ?? 0, ...numbers));
  const x = (index: number) => (points.length < 2 ? 0 : (index / (points.length - 1)) * width);
  const y = (one: number) => height - 2 - (one / top) * (height - 6);
  const line = pathOf(points, x, y);
  const pointed = at === undefined ? undefined : points[at];
  const move = (event: PointerEvent) => setAt(Math.round(shareAt(event) * (points.length - 1)));
  const peak = peakText(numbers, format);
  return (
    <section className={`spark tone-${tone}`} aria-label={name}>
      <Heading>{title}</Heading>
      <p className="value">{value}</p>
      <p className="note">
        {at !== undefined && pointed !== undefined && pointed !== null
          ? `${format(pointed)} at ${clockTime(from + at * stepMs)}`
          : (note ?? peak)}
      </p>
      <div className="plot">
        <p className="axis y" aria-hidden="true">
          <span>{format(top)}</span>
          <span>0</span>
        </p>
        <svg
          viewBox={`0 0 ${width} ${height}`}
          preserveAspectRatio="none"
          role="img"
          aria-label={`${title}: ${value}, ${peak}`}
          onPointerMove={move}
          onPointerLeave={() => setAt(undefined)}
        >
          <line className="grid" x1="0" x2={width} y1={y(top)} y2={y(top)} />
          <line className="base" x1="0" x2={width} y1={height - 1} y2={height - 1} />
          {line === "" ? null : <path className="area" d={areaOf(points, x, y)} />}
          {line === "" ? null : <path className="line" d={line} />}
          {at === undefined ? null : (
            <line className="cursor" x1={x(at)} x2={x(at)} y1="0" y2={height} />
          )}
        </svg>
        <p className="axis x" aria-hidden="true">
          <span>{points.length < 2 ? "" : `${age(points.length * stepMs)} ago`}</span>
          <span>now</span>
        </p>
      </div>
    </section>
  );
}

export interface BarsProps extends Pick<
  SparkProps,
  "title" | "from" | "stepMs" | "points" | "format" | "max"
> {
  readonly tone: SparkProps["tone"] | "warn";
  /** Events that are drawn as vertical lines. `at` is a wall-clock time in ms. */
  readonly marks: readonly { readonly at: number; readonly text: string }[];
}

/** Unlike a line, a bar also shows a single value between two gaps. */
export function Bars({ title, from, stepMs, points, tone, format, max = 0, marks }: BarsProps) {
  const [at, setAt] = useState(0);
  const numbers = points.filter((one) => one !== null);
  const top = Math.max(max, ...numbers);
  // A small value must look different from zero.
  const bars = points.map((one, position) =>
    one
      ? `M${position + 0.1},${height}h0.8v-${Math.max(3, (one / top) * height).toFixed(1)}h-0.8Z`
      : "",
  );
  // A mark precedes the bar of its time, which already shows the event's effect.
  const indexOf = (wall: number) => Math.floor((wall - from) / stepMs);
  const pointed = points[at] ?? null;
  const tooltip = [
    `${title}: ${pointed === null ? "none" : format(pointed)} at ${clockTime(from + at * stepMs)}`,
    ...marks
      .filter((mark) => Math.abs(indexOf(mark.at) - at) <= 1)
      .map((mark) => `${mark.text} at ${clockTime(mark.at)}`),
  ];
  return (
    <svg
      className={`bars tone-${tone}`}
      viewBox={`0 0 ${points.length} ${height}`}
      preserveAspectRatio="none"
      role="img"
      aria-label={`${title}: ${peakText(numbers, format)}`}
      onPointerMove={(event) =>
        setAt(Math.min(points.length - 1, Math.floor(shareAt(event) * points.length)))
      }
    >
      <title>{tooltip.join("\n")}</title>
      <line x1="0" x2={points.length} y1={height} y2={height} />
      {marks.map(({ at: wall, text }) => (
        <line
          key={text}
          className="mark"
          x1={indexOf(wall)}
          x2={indexOf(wall)}
          y1="0"
          y2={height}
        />
      ))}
      <path d={bars.join("")} />
    </svg>
  );
}

/** How far the pointer is across its chart, from 0 to 1. */
function shareAt({ currentTarget, clientX }: PointerEvent): number {
  const box = currentTarget.getBoundingClientRect();
  return Math.max(0, Math.min(1, (clientX - box.left) / box.width));
}

function peakText(numbers: readonly number[], format: SparkProps["format"]): string {
  return numbers.length === 0 ? "nothing measured yet" : `at most ${format(Math.max(...numbers))}`;
}

/** Rounds up to 1, 2 or 5 times a power of ten, so that the axis has a short label. */
function roundTop(value: number): number {
  if (value <= 0) return 1;
  const power = 10 ** Math.floor(Math.log10(value));
  return ([1, 2, 5].find((step) => step * power >= value) ?? 10) * power;
}

type Scale = (value: number) => number;

/** Splits the points at missing values, so that the line has gaps there. */
function runsOf(points: readonly (number | null)[]): { at: number; value: number }[][] {
  const runs: { at: number; value: number }[][] = [[]];
  for (const [at, value] of points.entries()) {
    if (value === null) runs.push([]);
    else runs.at(-1)?.push({ at, value });
  }
  return runs.filter((run) => run.length > 1);
}

function pathOf(points: readonly (number | null)[], x: Scale, y: Scale): string {
  return runsOf(points)
    .map(
      (run) =>
        `M${run.map(({ at, value }) => `${x(at).toFixed(1)},${y(value).toFixed(1)}`).join("L")}`,
    )
    .join("");
}

function areaOf(points: readonly (number | null)[], x: Scale, y: Scale): string {
  return runsOf(points)
    .map((run) => {
      const [first, last] = [run[0]?.at ?? 0, run.at(-1)?.at ?? 0];
      const top = run
        .map(({ at, value }) => `${x(at).toFixed(1)},${y(value).toFixed(1)}`)
        .join("L");
      return `M${x(first).toFixed(1)},${height}L${top}L${x(last).toFixed(1)},${height}Z`;
    })
    .join("");
}
