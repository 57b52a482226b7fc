// A small SVG chart with two axes, which shows the value under the pointer.

import { useState, type PointerEvent } from "react";
import { age } from "../../../src/protocol/text.ts";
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
  const move = (event: PointerEvent<SVGSVGElement>) => {
    const box = event.currentTarget.getBoundingClientRect();
    const share = (event.clientX - box.left) / box.width;
    setAt(Math.max(0, Math.min(points.length - 1, Math.round(share * (points.length - 1)))));
  };
  const peak =
    numbers.length === 0 ? "nothing measured yet" : `at most ${format(Math.max(...numbers))}`;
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
