// The screen of one task: its state, error, attempts, explanation, input, result and output.

import { Link, useParams } from "@tanstack/react-router";
import { useState } from "react";
import { devicesText } from "../../../../src/protocol/compute/devices.ts";
import { shownLine } from "../../../../src/display/shown-command.ts";
import { placeholderText } from "../../../../src/values/command-input.ts";
import type { AnyView, TaskDetailView } from "../../../../src/client/index.ts";
import { count, duration, plural, shortId } from "../../../../src/text/format.ts";
import { masterNow } from "../../api/clock.ts";
import { isGone } from "../../api/lists.ts";
import { useLiveJob } from "../../api/live.ts";
import { useIsHistorical } from "../../api/point-in-time.ts";
import { isMounted } from "../../api/mount.ts";
import { useJob, useTask, useWhy } from "../../api/queries.ts";
import { versionOfJob } from "../../api/services.ts";
import { Allowed } from "../../ui/allowed.tsx";
import { useCli } from "../../ui/cli.tsx";
import { clockTime, exactTime } from "../../ui/format.ts";
import { GoneJob } from "../../ui/gone-job.tsx";
import { LogView } from "../../ui/log-view.tsx";
import { Card, Command, Copy, Fact, Loading, Name, OnlyNow, LoadError } from "../../ui/parts.tsx";
import { appearanceOf, shownState, State, TaskState } from "../../ui/states.tsx";
import { ServiceLink } from "../../ui/service-link.tsx";
import { WorkerLink } from "../../ui/worker-link.tsx";
import { shownAttemptState } from "../../../../src/display/shown-states.ts";
import { ParkedCard } from "./parked-card.tsx";
import { HeldActions } from "./held-actions.tsx";
import { saysMore, Why } from "./task-why.tsx";
import { Waited } from "./waited.tsx";
import { TaskFiles } from "./task-files.tsx";
import { Timeline } from "./timeline/timeline.tsx";
import { jsonOf, Value } from "./value.tsx";
import { cpuText, peakText } from "../../../../src/display/use-text.ts";
import { Stack } from "./stack.tsx";
import { Prose } from "../../ui/prose.tsx";

type Attempt = TaskDetailView["attempts"][number];

export function Task() {
  const { job, task: text } = useParams({ from: "/jobs/$job/$task" });
  const number = Number(text);
  const task = useTask(job, number);
  const why = useWhy(job, number);
  useLiveJob(isGone(task) ? undefined : task.data?.job);
  const isHistorical = useIsHistorical();
  const id = `${job}/${text}`;
  const view = useJob(job).data;
  const isReplica = view !== undefined && versionOfJob(view) !== undefined;
  useCli([
    { does: "This task", command: `skein task get ${id}` },
    { does: "Explain its state", command: `skein why ${id}` },
    { does: "What it waited for", command: `skein why ${id} --waited` },
    { does: "Its output", command: `skein logs ${id}` },
    ...(isReplica ? [] : changesOf(id)),
  ]);
  if (isGone(task)) return <GoneJob id={job} />;
  if (task.error && !task.data) return <LoadError error={task.error} what={`Task ${id}`} />;
  if (!task.data) return <Loading what={`task ${id}`} />;
  return (
    <div className="page">
      <Head job={job} task={task.data} why={why.data} />
      <TaskDetails job={job} task={task.data} why={why.data} isReplica={isReplica} />
      {isReplica || isHistorical ? null : <Reproduce id={id} />}
    </div>
  );
}

/** The cards below the head. A job of one task shows them too. */
export function TaskDetails(props: {
  readonly job: string;
  readonly task: AnyView<"task">;
  readonly why?: AnyView<"why"> | undefined;
  readonly isReplica?: boolean;
}) {
  const { job, task, why, isReplica } = props;
  const [chosen, setChosen] = useState<number>();
  const isHistorical = useIsHistorical();
  const { attempts = [] } = task;
  const attempt =
    attempts.find((one) => one.attempt === chosen) ??
    attempts.findLast((one) => one.reason !== "superseded");
  // A suspension ends an attempt, but nothing has gone wrong. The cause of a parked task has its own card.
  const isExplained =
    attempt?.reason === "suspended" || (task.parked?.task === task.task && chosen === undefined);
  const error = task.error ?? (isExplained ? null : attempt?.error);
  return (
    <>
      {task.parked ? <ParkedCard job={job} parked={task.parked} shown={task.task} /> : null}
      {error === undefined || error === null ? null : <ErrorCard error={error} task={task} />}
      {isHistorical || isReplica || task.command !== undefined ? null : (
        <Timeline job={job} task={task.task} />
      )}
      <div className="columns">
        {saysMore(why) ? (
          <Card title="Why">
            <Why why={why} />
          </Card>
        ) : null}
        {isReplica ? null : <Values task={task} />}
      </div>
      {task.origin ? <Origin {...task.origin} /> : null}
      {isMounted ? null : <TaskFiles result={task.result} />}
      {attempt ? (
        <>
          <Card
            title="Attempts"
            wide
            note={attempts.length > 1 ? "select one to see its output" : undefined}
          >
            <LatestAttempts attempts={attempts} chosen={attempt.attempt} onChoose={setChosen} />
            {attempt.devices ? (
              <dl className="facts">
                <Fact name="Devices">{devicesText(attempt.devices)}</Fact>
              </dl>
            ) : null}
            {attempt.ended === null || isReplica ? null : (
              <dl className="facts">
                <Fact name={`CPU time of attempt ${attempt.attempt}`}>{cpuText(attempt.use)}</Fact>
                <Fact name="Peak memory">{peakText(attempt.use)}</Fact>
              </dl>
            )}
          </Card>
          <Card title="Output" wide>
            <LogView job={job} task={task.task} attempt={attempt} />
          </Card>
        </>
      ) : null}
      {isReplica || isMounted ? null : <Waited job={job} task={task.task} />}
      {isHistorical ? <OnlyNow what="Attempts, the error, the result and the output" /> : null}
    </>
  );
}

function Origin({ job, task }: NonNullable<TaskDetailView["origin"]>) {
  return (
    <Card title="Reused from" wide>
      <Link to="/jobs/$job/$task" params={{ job, task: String(task) }}>
        Task {count(task)} of job <code>{shortId(job)}</code>
      </Link>
    </Card>
  );
}

function Reproduce({ id }: { readonly id: string }) {
  return (
    <Card title="Reproduce it locally" wide>
      <p className="dim">This command prints the task’s exact input and all its details:</p>
      <Command text={`skein task get ${id} --json`} />
    </Card>
  );
}

function changesOf(id: string) {
  return [
    { does: "Retry it, if it is held", command: `skein task retry ${id}` },
    { does: "Cancel only this task", command: `skein task cancel ${id}` },
  ];
}

function Head(props: {
  readonly job: string;
  readonly task: AnyView<"task">;
  readonly why: AnyView<"why"> | undefined;
}) {
  const { job, task, why } = props;
  const view = useJob(job).data;
  const version = view && versionOfJob(view);
  const { worker = null } = task;
  return (
    <header className="job-head">
      <p className="crumbs">
        <Link to="/jobs">Jobs</Link> <span aria-hidden="true">/</span>{" "}
        <Link to="/jobs/$job" params={{ job }}>
          {view ? <Name text={view.task} /> : null} <code>{shortId(job)}</code>
        </Link>{" "}
        <span aria-hidden="true">/</span> <code>{task.task}</code>
        <Copy text={`${job}/${task.task}`} label="Copy the task id" />
        <span className="grow" />
        <span className="neighbours">
          {task.task > 0 ? (
            <Link to="/jobs/$job/$task" params={{ job, task: String(task.task - 1) }}>
              ← {count(task.task - 1)}
            </Link>
          ) : null}
          {view && task.task < view.tasks - 1 ? (
            <Link to="/jobs/$job/$task" params={{ job, task: String(task.task + 1) }}>
              {count(task.task + 1)} →
            </Link>
          ) : null}
        </span>
      </p>
      <div className="head-line">
        <h1>Task {count(task.task)}</h1>
        <TaskState state={shownState(task)} isReplica={version !== undefined} />
        {version ? (
          <span className="dim version-of">
            a replica of <ServiceLink name={version.service} />
          </span>
        ) : null}
        {worker === null ? null : (
          <span className="dim">
            on <WorkerLink worker={worker} />
          </span>
        )}
        {task.asks && view ? (
          <Allowed job={view}>
            <span className="grow" />
            <HeldActions job={job} tasks={[task.task]} />
          </Allowed>
        ) : null}
      </div>
      {why ? (
        <p className="sentence small">
          <Prose text={why.verdict} />
        </p>
      ) : null}
      {task.command === undefined ? null : (
        <Command text={shownLine(task.command, { isFilled: true })} />
      )}
      <TaskProgress task={task} />
    </header>
  );
}

export function TaskProgress({ task: { progress = null } }: { readonly task: AnyView<"task"> }) {
  if (progress === null) return null;
  return (
    <p className="progress">
      <progress max={100} value={progress.percent} aria-label="Progress" />{" "}
      {Math.round(progress.percent)} % <bdi dir="auto">{progress.message ?? ""}</bdi>
    </p>
  );
}

interface AttemptsProps {
  readonly attempts: readonly Attempt[];
  readonly chosen: number | undefined;
  readonly onChoose: (attempt: number) => void;
}

const attemptsPerPage = 100;

/** Every suspension ends an attempt, so a workflow may have thousands. */
function LatestAttempts({ attempts, ...rest }: AttemptsProps) {
  const [shown, setShown] = useState(attemptsPerPage);
  const earlier = attempts.length - shown;
  return (
    <>
      {earlier > 0 ? (
        <p>
          <button type="button" className="chip" onClick={() => setShown(2 * shown)}>
            Show {count(Math.min(shown, earlier))} of {plural(earlier, "earlier attempt")}
          </button>
        </p>
      ) : null}
      <Attempts attempts={attempts.slice(-shown)} {...rest} />
    </>
  );
}

/** Draws the attempts to scale on a shared time axis. */
function Attempts({ attempts, chosen, onChoose }: AttemptsProps) {
  const starts = attempts.flatMap(({ started }) => (started === null ? [] : [Date.parse(started)]));
  const ends = attempts.map(({ ended }) => (ended === null ? masterNow() : Date.parse(ended)));
  const from = Math.min(...starts, ...ends);
  const long = Math.max(1, Math.max(...ends) - from);
  return (
    <ol className="attempts">
      {attempts.map((one) => {
        const start = one.started === null ? from : Date.parse(one.started);
        const end = one.ended === null ? masterNow() : Date.parse(one.ended);
        const left = ((start - from) / long) * 100;
        const ran = one.runMs ?? one.haltedAfterMs ?? Math.max(0, end - start);
        return (
          <li key={one.attempt} className={one.attempt === chosen ? "chosen" : ""}>
            <button
              type="button"
              aria-pressed={one.attempt === chosen}
              onClick={() => onChoose(one.attempt)}
            >
              {one.attempt}
            </button>
            <State state={shownAttemptState(one)} />
            <span className="where">
              <Name text={one.worker} />
            </span>
            <span className="track" aria-hidden="true">
              <span
                className={`bg-${appearanceOf(one.state).tone}`}
                style={{
                  left: `${left}%`,
                  width: `${Math.max(0.6, ((end - start) / long) * 100)}%`,
                }}
              />
            </span>
            <span className="num when" title={one.started === null ? "" : exactTime(one.started)}>
              {one.started === null ? "–" : clockTime(one.started)}
            </span>
            <span className="num">{duration(ran)}</span>
            <span className="reason dim">
              {one.reason ?? ""}
              {one.charged || one.reason === null || one.state === "succeeded"
                ? ""
                : ", not counted"}
            </span>
          </li>
        );
      })}
    </ol>
  );
}

interface SaidError {
  readonly name?: string;
  readonly message?: string;
  readonly stack?: string;
  readonly hint?: string;
  readonly exitCode?: number;
  readonly signal?: string;
  readonly tail?: string;
  readonly cut?: boolean;
  readonly fields?: Readonly<Record<string, string | number | boolean>>;
}

function ErrorCard({ error, task }: { readonly error: unknown; readonly task: AnyView<"task"> }) {
  const { name, message, stack, hint, exitCode, signal, tail, cut, fields } = error as SaidError;
  const title = [name, message].filter((part) => part !== undefined && part !== "").join(": ");
  // Drop the stack's first line if it repeats the title.
  const calls = stack?.startsWith(`${title}\n`) ? stack.slice(title.length + 1) : stack;
  const how =
    signal !== undefined
      ? `killed by ${signal}`
      : exitCode !== undefined
        ? `exit code ${exitCode}`
        : (task.reason ?? "");
  return (
    <section className="card wide error-card" aria-label="Error">
      <header>
        <h2 dir="auto">{title === "" ? how : title}</h2>
        <span className="note">{how}</span>
      </header>
      {hint ? (
        <p dir="auto">
          <Prose text={hint} />
        </p>
      ) : null}
      {fields ? (
        <dl className="facts">
          {Object.entries(fields).map(([field, value]) => (
            <Fact key={field} name={field}>
              <Name text={String(value)} />
            </Fact>
          ))}
        </dl>
      ) : null}
      {calls === undefined ? null : <Stack text={calls} />}
      {tail === undefined || tail === "" ? null : (
        <>
          <h3>Its last lines</h3>
          <pre tabIndex={0} aria-label="Last lines of output" dir="auto">
            {tail}
          </pre>
        </>
      )}
      {cut ? <p className="note partial">The error was truncated.</p> : null}
    </section>
  );
}

function Values({ task }: { readonly task: AnyView<"task"> }) {
  const isHistorical = useIsHistorical();
  // A historical state has no results, and the inputs only of unfinished tasks.
  if (isHistorical && task.input === undefined) return null;
  const json = jsonOf(task.input);
  const input = (task.command !== undefined && placeholderText(json)) || json;
  return (
    <Card title={isHistorical ? "Its input" : "Input and result"}>
      <div className="columns">
        <Value name="Input" text={input} />
        {isHistorical ? null : (
          <Value name="Result" text={jsonOf(task.result)} unusable={task.unusable} />
        )}
      </div>
    </Card>
  );
}
