// The screen of one worker: its details, resources, attempts and actions.

import { Link, useParams } from "@tanstack/react-router";
import { SkeinError, type AnyView } from "../../../../src/client/index.ts";
import { devicesText } from "../../../../src/protocol/compute/devices.ts";
import { measuredText } from "../../../../src/display/use-text.ts";
import { returnHint, startCommand } from "../../../../src/protocol/model/workers.ts";
import { loadText } from "../../../../src/display/worker-text.ts";
import { amount, count } from "../../../../src/text/format.ts";
import { useIsHistorical } from "../../api/point-in-time.ts";
import { useWorker } from "../../api/queries.ts";
import { Allowed } from "../../ui/allowed.tsx";
import { useCli } from "../../ui/cli.tsx";
import {
  Card,
  Command,
  Empty,
  Fact,
  For,
  Labels,
  Loading,
  Name,
  OnlyNow,
  LoadError,
} from "../../ui/parts.tsx";
import { State } from "../../ui/states.tsx";
import { WorkerActions } from "./worker-actions.tsx";
import { WorkerAttempts } from "./worker-attempts.tsx";
import { Meter } from "./workers.tsx";

type WorkerDetailView = AnyView<"worker">;

export function Worker() {
  const { worker: id } = useParams({ from: "/workers/$worker" });
  const worker = useWorker(id);
  const isHistorical = useIsHistorical();
  useCli([
    { does: "This worker", command: `skein worker get ${id}` },
    { does: "Stop assigning tasks to it", command: `skein worker cordon ${id}` },
    { does: "Resume assigning tasks to it", command: `skein worker uncordon ${id}` },
    { does: "Let it finish, then exit", command: `skein worker drain ${id}` },
    ...(worker.data?.places
      ? []
      : [{ does: "Start it again, on its machine", command: startCommand(id) }]),
    { does: "Remove it, if it is lost or gone", command: `skein worker remove ${id}` },
    { does: "All workers", command: "skein worker list" },
  ]);
  if (!isHistorical && worker.error instanceof SkeinError && worker.error.code === "not_found") {
    return (
      <div className="page">
        <Empty why={`There is no worker named ${id}.`}>
          <Link to="/workers">All workers</Link>
        </Empty>
      </div>
    );
  }
  if (worker.error && !worker.data) return <LoadError error={worker.error} what={`Worker ${id}`} />;
  if (!worker.data) return <Loading what={`worker ${id}`} />;
  return <Shown worker={worker.data} />;
}

function Shown({ worker }: { readonly worker: WorkerDetailView }) {
  const { id, state, connected } = worker;
  return (
    <div className="page">
      <header className="job-head">
        <p className="crumbs">
          <Link to="/workers">Workers</Link>
        </p>
        <div className="head-line">
          <h1>
            <Name text={id} />
          </h1>
          <State state={state} />
          <Since worker={worker} />
          {connected === undefined ? null : (
            <span className="dim">{connected ? "connected" : "not connected"}</span>
          )}
          <span className="grow" />
          <Allowed>
            <WorkerActions key={worker.incarnation} worker={worker} />
          </Allowed>
        </div>
        <Fault text={worker.fault ?? null} />
        {(state === "gone" || state === "lost") && !worker.asOf ? <Return worker={worker} /> : null}
      </header>
      <div className="columns">
        {worker.places ? <Concurrency places={worker.places} /> : <Reserved worker={worker} />}
        <Details worker={worker} />
      </div>
      {worker.asOf ? (
        <OnlyNow what="Its attempts and its connection" />
      ) : (
        <WorkerAttempts worker={id} />
      )}
    </div>
  );
}

function Reserved({ worker }: { readonly worker: WorkerDetailView }) {
  const { amounts, used } = worker;
  return (
    <Card title="Reserved by its tasks">
      <dl className="meters">
        {Object.entries(amounts).map(([name, total]) => (
          <div key={name}>
            <dt>
              <Name text={name} />
            </dt>
            <dd>
              <Meter name={name} used={used[name] ?? 0} total={total} />
              <span className="num dim">
                {amount(name, used[name] ?? 0)} of {amount(name, total)}
              </span>
            </dd>
          </div>
        ))}
      </dl>
      {worker.asOf ? null : <p>Used: {measuredText(worker.measured, used)}.</p>}
      <p className="dim">
        {loadText(worker)}, {count(worker.ahead)} sent ahead of a free slot.
      </p>
    </Card>
  );
}

function Concurrency({ places }: { readonly places: NonNullable<WorkerDetailView["places"]> }) {
  return (
    <Card title="Concurrency in use">
      <dl className="facts tall">
        {places.map(({ of, name, used, limit }) => (
          <Fact key={`${of} ${name}`} name={`${of === "task" ? "Task" : "Queue"} ${name}`}>
            {count(used)} of {count(limit)}
          </Fact>
        ))}
      </dl>
      <p className="dim">It runs inside the process of its app, and reserves no CPU or memory.</p>
    </Card>
  );
}

function Details({ worker }: { readonly worker: WorkerDetailView }) {
  return (
    <Card title="Details">
      <dl className="facts tall">
        <Fact name="Host">
          <Name text={worker.hostname} />
        </Fact>
        <Fact name="Process">{worker.pid}</Fact>
        {worker.address === undefined ? null : (
          <Fact name="Address">
            <code>{worker.address}</code>
          </Fact>
        )}
        {worker.devices ? <Fact name="Devices">{devicesText(worker.devices)}</Fact> : null}
        {worker.app ? (
          <Fact name="App">
            <Name text={worker.app.name} />, version <Name text={worker.app.version} />
          </Fact>
        ) : null}
        {worker.places ? null : (
          <Fact name="Pool">
            <Name text={worker.pool} />
          </Fact>
        )}
        <Fact name="Version">
          {worker.version}, node {worker.node}
        </Fact>
        <Fact name="Labels">
          <Labels labels={worker.labels} />
        </Fact>
      </dl>
    </Card>
  );
}

function Return({ worker: { id, hostname, places } }: { readonly worker: WorkerDetailView }) {
  if (places) return <p className="dim">{returnHint(id, true)}</p>;
  return (
    <p className="row">
      <span className="dim">
        To bring it back, run this on <Name text={hostname} />, with the options that it had:
      </span>
      <Command text={startCommand(id)} />
    </p>
  );
}

function Fault({ text }: { readonly text: string | null }) {
  if (text === null) return null;
  return (
    <p className="sentence small level-warn">It {text}. Cordon it if the machine is at fault.</p>
  );
}

function Since({ worker: { changed, reason } }: { readonly worker: WorkerDetailView }) {
  if (changed === null) return null;
  return (
    <span className="dim">
      for <For since={changed} />
      {reason === null ? "" : `: ${reason}`}
    </span>
  );
}
