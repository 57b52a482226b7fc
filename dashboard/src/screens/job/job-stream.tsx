// The task stream: a row for each worker slot and a bar for each attempt, drawn on a canvas. The Tasks tab is
// the text alternative.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { useCallback, useEffect, useMemo, useState } from "react";
import type { KeyboardEvent, PointerEvent, RefObject } from "react";
import type { JobView, StreamView } from "../../../../src/client/index.ts";
import { count, duration, plural } from "../../../../src/text/format.ts";
import { client } from "../../api/client.ts";
import { useTaskStream } from "../../api/queries.ts";
import { useCanvas, useWidth, type Canvas } from "../../ui/canvas.ts";
import { Empty, Loading, LoadError } from "../../ui/parts.tsx";
import { appearanceOf } from "../../ui/states.tsx";
import {
  axisPx,
  barAt,
  drawStream,
  namesPx,
  ordered,
  shownPart,
  shownWhole,
  stateName,
} from "./stream-drawing.ts";
import type { Range, Scale, LaidOutStream } from "./stream-drawing.ts";
import { stateWord } from "../../../../src/display/shown-states.ts";

export function Stream({ job, compact }: { readonly job: JobView; readonly compact?: boolean }) {
  const stream = useTaskStream(job.id, job.ended === null);
  if (stream.error && !stream.data)
    return <LoadError error={stream.error} what="The task stream" />;
  if (!stream.data) return <Loading what="the task stream" />;
  if (stream.data.total === 0) {
    return <Empty why="No attempt has started yet. A task’s page explains why it is waiting." />;
  }
  return <Chart whole={stream.data} job={job} isCompact={compact ?? false} />;
}

interface ChartProps {
  readonly whole: StreamView;
  readonly job: JobView;
  readonly isCompact: boolean;
}

/** A running job gets fewer bars, because it is refetched every two seconds. */
const barsMax = { ended: 50_000, live: 20_000 } as const;
/** The debounce delay while the user zooms. */
const standsMs = 150;

/** Fetches the zoomed range if the whole job has too many attempts to show individually. */
function usePart(job: JobView, whole: StreamView, zoom: Range | undefined): StreamView | undefined {
  const isWanted = whole.cells !== null && zoom !== undefined;
  const [from, to] = [zoom?.from ?? 0, zoom?.to ?? 0].map((ms) => Math.round(whole.from + ms));
  const part = useQuery({
    queryKey: ["stream", job.id, from, to],
    enabled: isWanted,
    queryFn: async ({ signal }) => {
      await new Promise((resolve) => setTimeout(resolve, standsMs));
      signal.throwIfAborted();
      const bars = job.ended === null ? barsMax.live : barsMax.ended;
      return client.stream(job.id, { from, to, bars }, { signal });
    },
    placeholderData: keepPreviousData,
    // Responses share nothing, and comparing them takes longer than drawing them.
    structuralSharing: false,
    // Responses are large and rarely reused.
    gcTime: 5_000,
  });
  return isWanted ? part.data : undefined;
}

const viewportStepPx = 250;

/** The element's visible range plus a margin, in pixels from its top. It changes in steps. */
function useViewport(element: RefObject<HTMLElement | null>): Range {
  const [viewport, setViewport] = useState<Range>({ from: 0, to: innerHeight });
  useEffect(() => {
    const update = () => {
      const above = -(element.current?.getBoundingClientRect().top ?? 0);
      const from = (Math.floor(above / viewportStepPx) - 1) * viewportStepPx;
      const to = (Math.ceil((above + innerHeight) / viewportStepPx) + 1) * viewportStepPx;
      setViewport((before) => (before.from === from && before.to === to ? before : { from, to }));
    };
    update();
    // Capture the event, so that any scrolling ancestor counts.
    document.addEventListener("scroll", update, { capture: true, passive: true });
    addEventListener("resize", update);
    return () => {
      document.removeEventListener("scroll", update, { capture: true });
      removeEventListener("resize", update);
    };
  }, [element]);
  return viewport;
}

/** The zoom state of the chart, with its pointer and keyboard handlers. */
function useView(
  { whole: stream, job, isCompact }: ChartProps,
  frame: RefObject<HTMLElement | null>,
  width: number,
) {
  const [zoom, setZoom] = useState<Range>();
  const [brush, setBrush] = useState<Range>();
  const [pointed, setPointed] = useState<number>();
  const navigate = useNavigate();
  const part = usePart(job, stream, zoom);
  const shown = useMemo(
    () => ({ whole: shownWhole(stream), part: part && shownPart(stream, part) }),
    [stream, part],
  );
  const front = shown.part ?? shown.whole;
  const whole: Range = { from: 0, to: Math.max(1, stream.to - stream.from) };
  const { from, to } = zoom ?? whole;
  const rowPx = rowHeight(stream, isCompact);
  const left = width < 500 ? 64 : namesPx;
  const viewport = useViewport(frame);
  const scale: Scale = useMemo(
    () => ({ range: { from, to }, left, width: Math.max(1, width - left - 1), rowPx, viewport }),
    [from, to, left, width, rowPx, viewport],
  );
  const msPerPx = (to - from) / scale.width;
  const timeAt = (event: PointerEvent<HTMLCanvasElement>): number => {
    const x = event.clientX - event.currentTarget.getBoundingClientRect().left - left;
    return from + Math.max(0, x) * msPerPx;
  };
  const barUnder = (event: PointerEvent<HTMLCanvasElement>): number | undefined => {
    const y = event.clientY - event.currentTarget.getBoundingClientRect().top;
    return barAt(front, y / rowPx, timeAt(event), msPerPx);
  };
  const handlers = {
    onPointerDown: (event: PointerEvent<HTMLCanvasElement>) => {
      event.currentTarget.setPointerCapture(event.pointerId);
      setBrush({ from: timeAt(event), to: timeAt(event) });
    },
    onPointerMove: (event: PointerEvent<HTMLCanvasElement>) => {
      setPointed(barUnder(event));
      if (brush) setBrush({ ...brush, to: timeAt(event) });
    },
    onPointerUp: (event: PointerEvent<HTMLCanvasElement>) => {
      const drawn = brush && ordered(brush);
      setBrush(undefined);
      if (drawn && drawn.to - drawn.from > msPerPx * 6) return setZoom(drawn);
      const bar = barUnder(event);
      const task = bar === undefined ? undefined : front.stream.bars?.task[bar];
      if (task === undefined) return;
      void navigate({ to: "/jobs/$job/$task", params: { job: job.id, task: String(task) } });
    },
    onPointerCancel: () => setBrush(undefined),
    onPointerLeave: () => setPointed(undefined),
    onKeyDown: (event: KeyboardEvent) => {
      const next = zoomedBy(event.key, { from, to }, whole);
      if (next === undefined) return;
      event.preventDefault();
      setZoom(next === "whole" ? undefined : next);
    },
  };
  const showAll = () => setZoom(undefined);
  return { shown, front, scale, brush, pointed, zoom, showAll, handlers };
}

function Chart(props: ChartProps) {
  const { ref, width } = useWidth();
  const { shown, front, scale, brush, pointed, zoom, showAll, handlers } = useView(
    props,
    ref,
    width,
  );
  const { stream } = front;
  const height = props.whole.lanes.length * scale.rowPx + axisPx;
  const draw = useCallback(
    (canvas: Canvas) => drawStream(canvas, shown, scale, brush),
    [shown, scale, brush],
  );
  const canvas = useCanvas(width, height, draw);
  return (
    <figure className="stream">
      <figcaption>
        <span>
          {summary(stream)}. {stream.verdict} {unstarted(props)}
        </span>
        <span className="grow" />
        {zoom ? (
          <button type="button" onClick={showAll}>
            Show all
          </button>
        ) : (
          <span className="dim hint">drag to zoom, click a bar to open its task</span>
        )}
      </figcaption>
      <div ref={ref} className="canvas-frame">
        <canvas
          ref={canvas}
          style={{ width, height }}
          role="img"
          tabIndex={0}
          aria-label={`Task stream: ${summary(stream)}. Plus and minus zoom, arrows move, 0 shows all.`}
          {...handlers}
        />
      </div>
      <p className="note">{pointed === undefined ? "\u00a0" : barText(front, pointed)}</p>
      <Legend stream={stream} />
    </figure>
  );
}

/** A row of cells is twice as high, because it holds all of a worker's slots. */
function rowHeight({ lanes, cells }: StreamView, isCompact: boolean): number {
  const most = (isCompact ? 14 : 20) * (cells ? 2 : 1);
  return Math.max(
    3,
    Math.min(most, Math.floor((isCompact ? 220 : 480) / Math.max(1, lanes.length))),
  );
}

function zoomedBy(key: string, { from, to }: Range, whole: Range): Range | "whole" | undefined {
  const size = to - from;
  const middle = (from + to) / 2;
  const step = size / 5;
  const clamp = (at: number, long: number): Range => {
    const start = Math.max(whole.from, Math.min(at, whole.to - long));
    return { from: start, to: Math.min(whole.to, start + long) };
  };
  if (key === "+" || key === "=") return clamp(middle - size / 4, size / 2);
  if (key === "-")
    return size * 2 >= whole.to - whole.from ? "whole" : clamp(middle - size, size * 2);
  if (key === "ArrowRight") return clamp(from + step, size);
  if (key === "ArrowLeft") return clamp(from - step, size);
  return key === "0" ? "whole" : undefined;
}

function barText({ stream: { bars, lanes }, at: begin }: LaidOutStream, at: number): string {
  if (!bars) return "";
  const lane = lanes[bars.lane[at] ?? 0];
  const took = (bars.end[at] ?? 0) - (bars.start[at] ?? 0);
  const state = stateWord(stateName(bars.state[at] ?? 0));
  const nth = (bars.attempt[at] ?? 1) > 1 ? `, attempt ${bars.attempt[at]}` : "";
  const start = duration(begin + (bars.start[at] ?? 0));
  return `task ${bars.task[at]}${nth} · ${state} · ${duration(took)}, from ${start} · ${lane?.worker} slot ${(lane?.slot ?? 0) + 1}`;
}

function summary({ total, lanes, from, to }: StreamView): string {
  const workers = new Set(lanes.map(({ worker }) => worker)).size;
  return `${plural(total, "attempt")} ran on ${plural(workers, "worker")} in ${duration(to - from)}`;
}

/** A task that was sent ahead to a busy worker may be taken back. That is an attempt, but it has no bar. */
function unstarted({ job, whole }: ChartProps): string {
  const more = job.ended === null ? 0 : job.attempts - whole.total;
  return more > 0
    ? `${count(more)} more ${more === 1 ? "was" : "were"} assigned, but did not start.`
    : "";
}

function Legend({ stream }: { readonly stream: StreamView }) {
  const states = [...new Set((stream.bars ?? stream.cells)?.state.map(stateName))];
  return (
    <ul className="legend">
      {states.map((state) => (
        <li key={state}>
          <span className={`swatch bg-${appearanceOf(state).tone}`} aria-hidden="true" />{" "}
          {stateWord(state)}
        </li>
      ))}
      <li>
        <span className="swatch gap" aria-hidden="true" /> nothing ran
      </li>
    </ul>
  );
}
