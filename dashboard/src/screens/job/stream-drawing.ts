// Draws the task stream's lanes, bars and time axis, and finds the bar under the pointer.

import type { StreamView } from "../../../../src/client/index.ts";
import { latency } from "../../../../src/text/format.ts";
import { pictureStates } from "../../../../src/protocol/chart-states.ts";
import { themeColour, type Canvas } from "../../ui/canvas.ts";
import { appearanceOf } from "../../ui/states.tsx";

export const namesPx = 120;
export const axisPx = 22;
export const stateName = (state: number): string => pictureStates[state] ?? "unknown";

export interface Range {
  readonly from: number;
  readonly to: number;
}

export const ordered = ({ from, to }: Range): Range => ({
  from: Math.min(from, to),
  to: Math.max(from, to),
});

const toneColour = (state: string): string => `fill-${appearanceOf(state).tone}`;

export interface Scale {
  readonly range: Range;
  readonly left: number;
  readonly width: number;
  readonly rowPx: number;
  /** The visible range plus a margin, in pixels from the top. Rows outside it are not drawn. */
  readonly viewport: Range;
}

/** A stream with its layout. A zoomed part reuses the rows of the whole stream, so nothing jumps. */
export interface LaidOutStream {
  readonly stream: StreamView;
  /** The start, in ms after the start of the whole stream. */
  readonly at: number;
  /** The position and height of each lane, in rows. */
  readonly boxes: readonly LaneBox[];
}

interface LaneBox {
  readonly top: number;
  readonly high: number;
}

export function shownWhole(stream: StreamView): LaidOutStream {
  return { stream, at: 0, boxes: stream.lanes.map((_, lane) => ({ top: lane, high: 1 })) };
}

/** `whole` consists of cells, so it has one row per worker. The worker's slots in `part` share that row. */
export function shownPart(whole: StreamView, part: StreamView): LaidOutStream {
  const rows = new Map(whole.lanes.map(({ worker }, row) => [worker, row]));
  const slots = new Map<string, number>();
  for (const { worker } of part.lanes) slots.set(worker, (slots.get(worker) ?? 0) + 1);
  const boxes = part.lanes.map(({ worker, slot }): LaneBox => {
    const high = 1 / (slots.get(worker) ?? 1);
    // A worker that joined after `whole` was fetched stays hidden until the next fetch.
    return { top: (rows.get(worker) ?? -1) + slot * high, high };
  });
  return { stream: part, at: part.from - whole.from, boxes };
}

export function drawStream(
  canvas: Canvas,
  { whole, part }: { readonly whole: LaidOutStream; readonly part: LaidOutStream | undefined },
  scale: Scale,
  brush: Range | undefined,
): void {
  const { from, to } = scale.range;
  const begin = part ? part.at : to;
  const end = part ? part.at + part.stream.to - part.stream.from : to;
  if (begin > from) drawCells(canvas, whole, scale, { from, to: Math.min(begin, to) });
  if (end < to) drawCells(canvas, whole, scale, { from: Math.max(end, from), to });
  if (part) drawCells(canvas, part, scale, { from: begin, to: end });
  drawLanes(canvas, whole.stream, scale);
  // Draw the axis first, because a grid line across a bar would look like a gap.
  drawAxis(canvas, scale);
  drawBars(canvas, part ?? whole, scale);
  if (!brush) return;
  const brushed = ordered(brush);
  const [x1, x2] = [xOf(brushed.from, scale), xOf(brushed.to, scale)];
  canvas.context.globalAlpha = 0.2;
  canvas.context.fillStyle = themeColour("accent");
  canvas.context.fillRect(x1, 0, Math.max(1, x2 - x1), canvas.height - axisPx);
  canvas.context.globalAlpha = 1;
}

const xOf = (time: number, { range, left, width }: Scale): number =>
  left + ((time - range.from) / (range.to - range.from)) * width;

function drawLanes(
  { context, width }: Canvas,
  { lanes }: StreamView,
  { left, rowPx }: Scale,
): void {
  context.font = "11px system-ui, sans-serif";
  context.textBaseline = "middle";
  const [line, text] = [themeColour("line"), themeColour("dim")];
  let before: string | undefined;
  let nameY = -20;
  for (const [at, { worker }] of lanes.entries()) {
    if (worker === before) continue;
    before = worker;
    const y = at * rowPx + Math.max(rowPx, 12) / 2 + 1;
    // Rows may be shorter than the text, so a line for every row would cross out the names.
    if (y < nameY + 12) continue;
    context.fillStyle = line;
    context.fillRect(0, at * rowPx, width, 1);
    nameY = y;
    context.fillStyle = text;
    context.save();
    context.beginPath();
    context.rect(0, 0, left - 8, lanes.length * rowPx + 12);
    context.clip();
    context.fillText(worker, 2, y);
    context.restore();
  }
}

/**
 * Draws the cells within `range`. Cells replace bars when there are too many attempts. Each shows a worker's
 * load and worst outcome in one time span.
 */
function drawCells(
  { context }: Canvas,
  { stream, at: begin, boxes }: LaidOutStream,
  scale: Scale,
  range: Range,
): void {
  const { cells } = stream;
  if (!cells) return;
  const most = new Map<number, number>();
  for (const [at, lane] of cells.lane.entries()) {
    most.set(lane, Math.max(most.get(lane) ?? 0, cells.running[at] ?? 0));
  }
  const rects = new Rects();
  for (const [at, lane] of cells.lane.entries()) {
    const start = begin + (cells.cell[at] ?? 0) * cells.ms;
    const box = boxes[lane];
    if (start > range.to || start + cells.ms < range.from || !isVisible(box, scale)) continue;
    const [x, end] = [xOf(start, scale), xOf(start + cells.ms, scale)];
    const share = (cells.running[at] ?? 0) / Math.max(most.get(lane) ?? 1, 1e-9);
    const high = share * (scale.rowPx - 1);
    const bottom = ((box?.top ?? 0) + 1) * scale.rowPx;
    rects.add(cells.state[at] ?? 0, x, bottom - high, Math.max(1, end - x), high);
  }
  const left = Math.max(scale.left, xOf(range.from, scale));
  const right = Math.min(scale.left + scale.width, xOf(range.to, scale));
  rects.draw(context, left, right);
}

/** Batches rectangles by color and rounds them to whole pixels. Without this, drawing takes 50% longer. */
class Rects {
  readonly #byTone = new Map<string, number[]>();
  readonly #ofState = pictureStates.map((state) => toneColour(state));

  add(state: number, x: number, y: number, wide: number, high: number): void {
    const tone = this.#ofState[state] ?? "";
    const list = this.#byTone.get(tone) ?? [];
    if (list.length === 0) this.#byTone.set(tone, list);
    const [left, top] = [Math.round(x), Math.round(y)];
    const bottom = Math.max(top + 1, Math.round(y + high));
    list.push(left, top, Math.max(1, Math.round(x + wide) - left), bottom - top);
  }

  /** Draws the rectangles, clipped to `left` and `right`. */
  draw(context: CanvasRenderingContext2D, left: number, right: number): void {
    context.save();
    context.beginPath();
    context.rect(left, 0, right - left, 1e6);
    context.clip();
    for (const [tone, list] of this.#byTone) {
      context.fillStyle = themeColour(tone);
      context.beginPath();
      for (let i = 0; i < list.length; i += 4) {
        context.rect(list[i] ?? 0, list[i + 1] ?? 0, list[i + 2] ?? 0, list[i + 3] ?? 0);
      }
      context.fill();
    }
    context.restore();
  }
}

function isVisible({ top, high }: LaneBox = nowhere, { viewport, rowPx }: Scale): boolean {
  return (top + high) * rowPx >= viewport.from && top * rowPx <= viewport.to;
}

const nowhere: LaneBox = { top: -1, high: 0 };

function drawBars(
  { context }: Canvas,
  { stream, at: begin, boxes }: LaidOutStream,
  scale: Scale,
): void {
  const { bars } = stream;
  if (!bars) return;
  const { range, rowPx, left, width } = scale;
  const rects = new Rects();
  for (const [at, lane] of bars.lane.entries()) {
    const [start, end] = [begin + (bars.start[at] ?? 0), begin + (bars.end[at] ?? 0)];
    const box = boxes[lane] ?? nowhere;
    if (end < range.from || start > range.to || !isVisible(box, scale)) continue;
    const lanePx = box.high * rowPx;
    const gap = lanePx > 6 ? 2 : lanePx > 4 ? 1 : 0;
    const x = xOf(start, scale);
    const wide = xOf(end, scale) - x;
    // Leave one pixel between neighbors if there is room.
    const drawn = Math.max(1, wide > 3 ? wide - 1 : wide);
    rects.add(bars.state[at] ?? 0, x, box.top * rowPx + gap, drawn, lanePx - gap);
  }
  rects.draw(context, left, left + width);
}

function drawAxis({ context, height }: Canvas, scale: Scale): void {
  const { range, left, width } = scale;
  const step = niceStep((range.to - range.from) / Math.max(2, width / 110));
  context.font = "11px system-ui, sans-serif";
  const [line, text] = [themeColour("line"), themeColour("dim")];
  for (let at = Math.ceil(range.from / step) * step; at <= range.to; at += step) {
    const x = Math.round(xOf(at, scale));
    context.fillStyle = line;
    context.fillRect(x, 0, 1, height - axisPx + 4);
    if (x > left + width - 34) continue;
    context.fillStyle = text;
    context.fillText(
      at === 0 ? "0" : latency(at).replace(".0 ", " "),
      x + 3,
      height - axisPx / 2 + 3,
    );
  }
}

function niceStep(least: number): number {
  const steps = [
    1, 2, 5, 10, 20, 50, 100, 200, 500, 1e3, 2e3, 5e3, 1e4, 2e4, 3e4, 6e4, 12e4, 3e5, 6e5,
  ];
  return steps.find((step) => step >= least) ?? Math.ceil(least / 36e5) * 36e5;
}

/** Returns the bar under a point. `y` is in rows, and `time` in ms after the start of the whole stream. */
export function barAt(
  { stream: { bars }, at: begin, boxes }: LaidOutStream,
  y: number,
  time: number,
  slack: number,
): number | undefined {
  const lane = boxes.findIndex(({ top, high }) => y >= top && y < top + high);
  if (!bars || lane < 0) return undefined;
  let best: number | undefined;
  for (let at = 0; at < bars.lane.length; at++) {
    if (bars.lane[at] !== lane) continue;
    const [start, end] = [begin + (bars.start[at] ?? 0), begin + (bars.end[at] ?? 0)];
    if (time >= start - slack && time <= end + slack) best = at;
    if (time >= start && time <= end) return at;
  }
  return best;
}
