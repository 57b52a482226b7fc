// The contact sheet: the first image of each task, or a mark that says why there is none. Only the cells in
// view exist, so only their images are loaded.

import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { useCallback, useLayoutEffect, useState } from "react";
import { SkeinError, type JobView, type TaskView } from "../../../../src/client/index.ts";
import { count } from "../../../../src/text/format.ts";
import { imageQuery, useImageShape, useTaskRange } from "../../api/images.ts";
import { isMounted } from "../../api/mount.ts";
import { useWidth } from "../../ui/canvas.ts";
import { Card, messageOf, LoadError } from "../../ui/parts.tsx";
import { shownState, State } from "../../ui/states.tsx";

const viewPx = 520;
const cellPx = 140;
/** The task's number and the space around a picture. */
const captionPx = 26;
/** Browsers limit the height of an element, so the sheet scrolls through this many tasks at a time. */
const partTasks = 100_000;

export function ContactSheet({ job }: { readonly job: JobView }) {
  return isMounted ? null : <SheetIfImages job={job} />;
}

function SheetIfImages({ job }: { readonly job: JobView }) {
  const shape = useImageShape(job);
  return shape === undefined ? null : <Sheet key={job.id} job={job} shape={shape} />;
}

function Sheet({ job, shape }: { readonly job: JobView; readonly shape: number }) {
  const { ref, width } = useWidth();
  const [top, setTop] = useState(0);
  // Each entry makes a new object, so the sheet also returns to the task that was wanted before.
  const [wanted, setWanted] = useState({ task: 0 });
  const start = wanted.task - (wanted.task % partTasks);
  const tasks = Math.min(partTasks, job.tasks - start);
  const across = Math.min(tasks, Math.max(2, Math.floor(width / cellPx)));
  const rowPx = captionPx + Math.round(Math.max(28, Math.min(260, (width / across) * shape)));
  const height = Math.ceil(tasks / across) * rowPx;
  const row = Math.floor(Math.max(0, Math.min(top, height - viewPx)) / rowPx);
  const first = start + row * across;
  const end = start + Math.min(tasks, Math.ceil((top + viewPx) / rowPx) * across);
  const { data, error } = useTaskRange(job.id, first, end);
  const views = new Map(data?.items.map((view) => [view.task, view]));
  const shown = Array.from({ length: width > 0 ? end - first : 0 }, (_, n) => first + n);
  const wantedPx = Math.floor((wanted.task - start) / across) * rowPx;
  useLayoutEffect(() => {
    ref.current?.scrollTo(0, wantedPx);
  }, [ref, wanted, wantedPx]);
  const goTo = (task: number) => setWanted({ task: Math.max(0, Math.min(job.tasks - 1, task)) });
  const field = (
    <label className="row">
      Go to task
      <input
        type="number"
        min={0}
        onChange={({ target }) => goTo(Math.floor(Number(target.value)))}
      />
    </label>
  );
  const isPart = tasks < job.tasks;
  return (
    <Card title="Images" note={isPart || height > viewPx ? field : undefined} wide>
      {error && !data ? <LoadError error={error} what="The tasks" /> : null}
      <div
        ref={ref}
        className="sheet"
        style={{ maxHeight: viewPx }}
        role="group"
        aria-label="The first image of each task"
        tabIndex={0}
        onScroll={({ currentTarget }) => setTop(currentTarget.scrollTop)}
      >
        <ul
          style={{
            height,
            paddingTop: row * rowPx,
            grid: `auto-flow ${rowPx}px / repeat(${across}, 1fr)`,
          }}
        >
          {shown.map((task) => (
            <Cell key={task} job={job.id} task={task} view={views.get(task)} />
          ))}
        </ul>
      </div>
      {isPart ? (
        <p className="note">
          These are tasks {count(start)} to {count(start + tasks - 1)}. Go to another task for the
          rest.
        </p>
      ) : null}
    </Card>
  );
}

interface TaskRef {
  readonly job: string;
  readonly task: number;
}

function Cell({ job, task, view }: TaskRef & { readonly view: TaskView | undefined }) {
  const mark = view && <State state={shownState(view)} />;
  return (
    <li>
      <Link to="/jobs/$job/$task" params={{ job, task: String(task) }}>
        <span className="picture" title={view?.message}>
          {view?.state === "succeeded" ? <Picture job={job} task={task} /> : mark}
        </span>
        <span className="note">{count(task)}</span>
      </Link>
    </li>
  );
}

const marks: Readonly<Record<string, string>> = { not_found: "gone", too_large: "too large" };
const warning = { tone: "warn", sign: "⚠" } as const;

function Picture({ job, task }: TaskRef) {
  const { data: image, error } = useQuery(imageQuery(job, task));
  const [isDamaged, setDamaged] = useState(false);
  const show = useCallback(
    (element: HTMLImageElement) => {
      if (image) element.src = URL.createObjectURL(image);
      return () => URL.revokeObjectURL(element.src);
    },
    [image],
  );
  if (isDamaged) return <State state="damaged" appearance={warning} />;
  if (image) return <img ref={show} alt="Result of task" onError={() => setDamaged(true)} />;
  if (!error) return image === null ? <State state="no image" /> : <span className="dim">…</span>;
  const mark = error instanceof SkeinError ? marks[error.code] : undefined;
  return (
    <span title={messageOf(error)}>
      <State state={mark ?? "unavailable"} appearance={warning} />
    </span>
  );
}
