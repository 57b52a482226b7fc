// The Apps screen: the versions of each app, the workers that run them, and the tasks that can be enqueued by name.

import { Link } from "@tanstack/react-router";
import { useState } from "react";
import type { AppView } from "../../../../src/client/index.ts";
import { adviceText, slotText } from "../../../../src/protocol/compute/use-text.ts";
import { rateText } from "../../../../src/protocol/data/rate.ts";
import { isTerm } from "../../../../src/protocol/filter-fields.ts";
import { listed, amount, count, duration, plural } from "../../../../src/protocol/text.ts";
import { useApps } from "../../api/queries.ts";
import { useCli } from "../../ui/cli.tsx";
import { Ago, Card, Command, Empty, Loading, Name, Trouble } from "../../ui/parts.tsx";
import { ServiceState, State } from "../../ui/states.tsx";

type Task = AppView["tasks"][number];

const example = "skein worker --app ./dist/jobs.js";
/** A version may have a thousand workers, and an app as many tasks. */
const workersShown = 12;
const tasksShown = 100;

export function Apps() {
  useCli([
    { does: "This list", command: "skein app list" },
    { does: "Load an app", command: example },
    { does: "Run a waiting job now", command: "skein job change JOB --at now" },
  ]);
  const { data, error } = useApps();
  const [text, setText] = useState("");
  return (
    <div className="page">
      <div className="head-line">
        <h1>Apps</h1>
        <span className="grow" />
        <input
          aria-label="Task name contains"
          placeholder="Find a task"
          value={text}
          onChange={(event) => setText(event.target.value)}
        />
      </div>
      {error && !data ? <Trouble error={error} what="The apps" /> : null}
      {!error && !data ? <Loading what="apps" /> : null}
      {data?.items.length === 0 ? (
        <Empty why="No worker has loaded an app yet.">
          <Command text={example} />
        </Empty>
      ) : null}
      {data?.items.map((app) => (
        <div key={app.name} className="columns app">
          <Versions app={app} />
          <Tasks app={app} text={text} />
          {app.slots ? <Slots app={app} /> : null}
        </div>
      ))}
    </div>
  );
}

function Versions({ app }: { readonly app: AppView }) {
  return (
    <Card title={`Versions of ${app.name}`}>
      <ol className="versions">
        {app.versions.map(({ version, workers, tasks, seen, left }) => (
          <li key={version}>
            <div className="item-line">
              <b>
                <Name text={version} />
              </b>
              {version === app.current ? <ServiceState state="current" /> : null}
              <span className="dim">
                {plural(tasks, "task")}, first seen <Ago at={seen} />
              </span>
            </div>
            {left === null ? (
              <p className="note settings">
                <span>{plural(workers.length, "worker")}</span>
                {workers.slice(0, workersShown).map((worker) => (
                  <Link key={worker} to="/workers/$worker" params={{ worker }}>
                    <Name text={worker} />
                  </Link>
                ))}
                {workers.length > workersShown ? <span>and more</span> : null}
              </p>
            ) : (
              <p className={version === app.current ? "tone-warn" : "note"}>
                Its last worker left <Ago at={left} />.
              </p>
            )}
          </li>
        ))}
      </ol>
    </Card>
  );
}

function Tasks({ app, text }: { readonly app: AppView; readonly text: string }) {
  const tasks = app.tasks.filter(({ name }) => name.toLowerCase().includes(text.toLowerCase()));
  const shown = tasks.slice(0, tasksShown);
  const part = shown.length < app.tasks.length ? `${count(shown.length)} of ` : "";
  return (
    <Card title={`Tasks of ${app.name}`} note={part + count(app.tasks.length)}>
      <ol className="versions">
        {shown.map((task) => (
          <li key={task.name}>
            <div className="item-line">
              <Link to="/jobs" search={{ filter: isTerm("task", task.name) }}>
                <b>
                  <Name text={task.name} />
                </b>
              </Link>
              {task.offered ? null : <State state="removed" />}
              <span className={task.workers === 0 ? "tone-warn" : "dim"}>
                {task.workers === 0
                  ? "not loaded by any worker"
                  : `on ${plural(task.workers, "worker")}`}
                {task.ready > 0 ? `, ${count(task.ready)} ready` : ""}
              </span>
            </div>
            <p className="note settings">
              {settingsOf(task, app).map((setting) => (
                <span key={setting}>{setting}</span>
              ))}
            </p>
          </li>
        ))}
      </ol>
    </Card>
  );
}

function Slots({ app }: { readonly app: AppView }) {
  return (
    <Card title={`Shared slots of ${app.name}`} note="the busiest in the last hour" wide>
      <ol className="versions">
        {app.slots?.map(({ tasks, slot, advice }) => (
          <li key={tasks[0]}>
            <b>
              <Name text={listed(tasks)} />
            </b>
            <p>{slotText(slot)}</p>
            {advice ? (
              <p>
                <Command text={needsText(advice.amounts)} /> {adviceText(advice)[1]}.
              </p>
            ) : null}
          </li>
        ))}
      </ol>
    </Card>
  );
}

/** As a task's definition has it. */
function needsText({ cpu, memory }: Record<string, number>): string {
  return `needs: { cpu: ${cpu}${memory ? `, memory: "${memory}MiB"` : ""} }`;
}

function settingsOf(task: Task, { current }: AppView): string[] {
  const { concurrency: key, timeouts, needs, hosted } = task;
  return [
    `queue ${task.queue}`,
    task.priority === 0 ? [] : `priority ${task.priority}`,
    plural(task.retry.attempts, "attempt"),
    timeouts.runMs === 0 ? [] : `timeout ${duration(timeouts.runMs)}`,
    task.perSlot > 1 && !hosted ? `${count(task.perSlot)} per slot` : [],
    key ? `key ${key.key}${key.rate ? `, ${rateText(key.rate)}` : ""}` : [],
    hosted ? [] : Object.entries(needs.amounts).map(([name, n]) => `${name} ${amount(name, n)}`),
    task.version === current ? [] : `from version ${task.version}`,
  ].flat();
}
