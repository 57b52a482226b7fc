// The Grid tab: a job's tasks as cells, in order. A cell that covers several tasks shows the worst state, so
// a million tasks fit on one screen.

import { useNavigate } from "@tanstack/react-router";
import { useCallback, useMemo, useState, type PointerEvent } from "react";
import type { JobView } from "../../../../src/client/index.ts";
import { count, plural } from "../../../../src/text/format.ts";
import { pictureStates } from "../../../../src/protocol/chart-states.ts";
import { useGrid, type TaskGrid } from "../../api/queries.ts";
import { themeColour, useCanvas, useWidth, type Canvas } from "../../ui/canvas.ts";
import { Empty, Loading, LoadError } from "../../ui/parts.tsx";
import { appearanceOf } from "../../ui/states.tsx";
import { stateWord } from "../../../../src/display/shown-states.ts";
import { waitingWord } from "../../../../src/display/job-counts.ts";

type States = TaskGrid["states"];

export function Grid({ job }: { readonly job: JobView }) {
  const { data, error } = useGrid(job.id, job.ended === null);
  const waiting = waitingWord(job);
  const shown = useMemo(
    () =>
      data && { ...data, states: data.states.map((one) => (one === "waiting" ? waiting : one)) },
    [data, waiting],
  );
  if (error && !data) return <LoadError error={error} what="The grid" />;
  if (!shown) return <Loading what="the grid" />;
  if (shown.states.length === 0) return <Empty why="The job has no tasks yet." />;
  return <Cells grid={shown} job={job.id} />;
}

function Cells({ grid, job }: { readonly grid: TaskGrid; readonly job: string }) {
  const { ref, width } = useWidth();
  const [pointed, setPointed] = useState<number>();
  const navigate = useNavigate();
  const { states, perCell, tasks } = grid;
  const size = cellSize(states.length, width);
  const across = Math.max(1, Math.floor(width / size));
  const height = Math.ceil(states.length / across) * size;
  const draw = useCallback(
    (canvas: Canvas) => drawCells(canvas, states, size, across),
    [states, size, across],
  );
  const canvas = useCanvas(width, height, draw);
  const cellAt = (event: PointerEvent<HTMLCanvasElement>): number | undefined => {
    const box = event.currentTarget.getBoundingClientRect();
    const column = Math.floor((event.clientX - box.left) / size);
    const cell = Math.floor((event.clientY - box.top) / size) * across + column;
    return column < across && cell < states.length ? cell : undefined;
  };
  const text = `${plural(tasks, "task")}: ${tally(states)}`;
  return (
    <figure className="grid">
      <figcaption>
        <span>
          {plural(tasks, "task")}
          {perCell > 1 ? `, ${count(perCell)} per cell, showing the worst state` : ", one per cell"}
        </span>
      </figcaption>
      <div ref={ref} className="canvas-frame">
        <canvas
          ref={canvas}
          style={{ width, height }}
          role="img"
          aria-label={text}
          onPointerMove={(event) => setPointed(cellAt(event))}
          onPointerLeave={() => setPointed(undefined)}
          onClick={(event) => {
            const cell = cellAt(event as unknown as PointerEvent<HTMLCanvasElement>);
            if (cell === undefined) return;
            void navigate({
              to: "/jobs/$job/$task",
              params: { job, task: String(cell * perCell) },
            });
          }}
        />
      </div>
      <p className="note">{pointed === undefined ? "\u00a0" : cellText(grid, pointed)}</p>
      <ul className="legend">
        {legendOrder
          .filter((state) => states.includes(state))
          .map((state) => (
            <li key={state}>
              <span className={`swatch ${swatchOf(state)}`} aria-hidden="true" />
              {stateWord(state)}
            </li>
          ))}
      </ul>
    </figure>
  );
}

const legendOrder = [
  "held",
  "parked",
  ...pictureStates.toReversed(),
  "suspended",
  "delayed",
  "blocked",
  "unused",
];

/** Such tasks have the color that they have in the job's bar. */
const needsPerson = (state: string): boolean => state === "held" || state === "parked";
const swatchOf = (state: string): string =>
  needsPerson(state) || state === "assigned" ? `seg-${state}` : `bg-${appearanceOf(state).tone}`;

function colourOf(state: string): string {
  // It only waits for a slot, and must not be counted as running.
  if (state === "assigned") return themeColour("fill-assigned");
  return themeColour(needsPerson(state) ? "tone-warn" : `fill-${appearanceOf(state).tone}`);
}

/** The largest cell size that keeps the grid about 480 pixels high. */
function cellSize(cells: number, width: number): number {
  const size = Math.floor(Math.sqrt((Math.max(1, width) * 480) / Math.max(1, cells)));
  return Math.max(2, Math.min(18, size));
}

function drawCells({ context }: Canvas, states: States, size: number, across: number): void {
  const gap = size >= 5 ? 1 : 0;
  const present = new Set(states);
  for (const state of present) {
    context.fillStyle = colourOf(state);
    context.beginPath();
    for (let at = 0; at < states.length; at++) {
      if (states[at] !== state) continue;
      const [x, y] = [(at % across) * size, Math.floor(at / across) * size];
      context.rect(x, y, size - gap, size - gap);
    }
    context.fill();
  }
  if (size >= 9) drawSigns({ context, width: 0, height: 0 }, states, size, across);
}

/** Marks failed cells with a cross and held or parked ones with their sign, so that color is not the only cue. */
function drawSigns({ context }: Canvas, states: States, size: number, across: number): void {
  context.strokeStyle = context.fillStyle = themeColour("paper");
  context.font = `bold ${size - 3}px sans-serif`;
  context.textAlign = "center";
  context.lineWidth = 1.5;
  context.beginPath();
  for (let at = 0; at < states.length; at++) {
    const [x, y] = [(at % across) * size, Math.floor(at / across) * size];
    const state = states[at] ?? "";
    if (needsPerson(state))
      context.fillText(appearanceOf(state).sign, x + (size - 1) / 2, y + size * 0.78);
    if (state !== "failed") continue;
    const [low, high] = [size * 0.28, size * 0.62];
    context.moveTo(x + low, y + low);
    context.lineTo(x + high, y + high);
    context.moveTo(x + high, y + low);
    context.lineTo(x + low, y + high);
  }
  context.stroke();
}

function tally(states: States): string {
  const counts = new Map<string, number>();
  for (const state of states) counts.set(state, (counts.get(state) ?? 0) + 1);
  return [...counts].map(([state, n]) => `${count(n)} ${stateWord(state)}`).join(", ");
}

function cellText({ perCell, states, tasks }: TaskGrid, cell: number): string {
  const first = cell * perCell;
  const last = Math.min(tasks, first + perCell) - 1;
  const state = stateWord(states[cell] ?? "");
  return perCell === 1
    ? `task ${first}: ${state}`
    : `tasks ${first} to ${last}: worst state ${state}`;
}
