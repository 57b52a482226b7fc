// The Apps screen: the tasks of one app with their figures, its versions, and the workers that run them.

import { Link, useParams } from "@tanstack/react-router";
import { useState } from "react";
import type { AppView } from "../../../../src/client/index.ts";
import { adviceText, slotText } from "../../../../src/display/use-text.ts";
import { declaredVersion } from "../../../../src/protocol/model/apps.ts";
import { listed, plural } from "../../../../src/text/format.ts";
import { usePrefetchAppActivity } from "../../api/app-activity.ts";
import { useApps } from "../../api/queries.ts";
import type { Span } from "../../api/summaries.ts";
import { useCli } from "../../ui/cli.tsx";
import { Ago, Card, Command, Empty, Loading, Name, LoadError } from "../../ui/parts.tsx";
import { Spans } from "../../ui/spans.tsx";
import { ServiceState } from "../../ui/states.tsx";
import { AppTasks } from "./app-tasks.tsx";
import { Subscriptions } from "./subscriptions.tsx";

const example = "skein worker --app ./dist/jobs.js";
/** A version may have a thousand workers. */
const workersShown = 12;

/** Without a name in the address, it shows the first app. */
export function Apps() {
  useCli([
    { does: "The figures of all tasks", command: "skein app get" },
    { does: "Versions and settings", command: "skein app list" },
    { does: "Subscriptions to topics", command: "skein topic list" },
    { does: "Load an app", command: example },
    { does: "Run a waiting job now", command: "skein job change JOB --at now" },
  ]);
  const { app: name } = useParams({ strict: false });
  const { data, error } = useApps();
  const [text, setText] = useState("");
  const [span, setSpan] = useState<Span>("15m");
  usePrefetchAppActivity(span, name);
  const apps = data?.items ?? [];
  const app = name === undefined ? apps[0] : apps.find((one) => one.name === name);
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
        <Spans span={span} onChoose={setSpan} />
      </div>
      {error && !data ? <LoadError error={error} what="The apps" /> : null}
      {!error && !data ? <Loading what="apps" /> : null}
      {apps.some((one) => one !== app) ? <AppChoice apps={apps} chosen={app} /> : null}
      {data && !app ? (
        <Empty
          why={name === undefined ? "No worker has loaded an app yet." : `There is no app ${name}.`}
        >
          <Command text={example} />
        </Empty>
      ) : null}
      {app ? (
        <>
          <AppTasks key={app.name} app={app} span={span} text={text} />
          <div className="columns app">
            <Versions app={app} />
            {app.slots ? <Slots app={app} /> : null}
            <Subscriptions app={app.name} />
          </div>
        </>
      ) : null}
    </div>
  );
}

function AppChoice(props: {
  readonly apps: readonly AppView[];
  readonly chosen: AppView | undefined;
}) {
  return (
    <div className="app-choice" role="group" aria-label="App shown">
      {props.apps.map((app) => (
        <Link
          key={app.name}
          to="/apps/$app"
          params={{ app: app.name }}
          className="button"
          aria-current={app === props.chosen ? "page" : undefined}
        >
          <Name text={app.name} />
        </Link>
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
            ) : version === declaredVersion ? (
              <p className="note">No worker has these tasks yet, so their jobs wait.</p>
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

function Slots({ app }: { readonly app: AppView }) {
  return (
    <Card title={`Shared slots of ${app.name}`} note="the busiest in the last hour">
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
