// The Queues screen: each queue's backlog, rates, failures, share, limits and pause switch.

import { Link } from "@tanstack/react-router";
import { useState, type ReactNode } from "react";
import type { QueueView } from "../../../../src/client/index.ts";
import { keepText } from "../../../../src/display/keep-text.ts";
import { stallAfterText } from "../../../../src/display/stall-after-text.ts";
import { rateText } from "../../../../src/protocol/units/rate.ts";
import type { QueueActivity } from "../../../../src/display/summary-text.ts";
import { isTerm } from "../../../../src/protocol/filter-fields.ts";
import { servicesQueue } from "../../../../src/protocol/model/services.ts";
import { runningAmong } from "../../../../src/display/shown-states.ts";
import { count, plural } from "../../../../src/text/format.ts";
import { client } from "../../api/client.ts";
import { useIsHistorical } from "../../api/point-in-time.ts";
import { useQueues } from "../../api/queries.ts";
import { useQueueActivity, type Span } from "../../api/summaries.ts";
import { Allowed } from "../../ui/allowed.tsx";
import { useCli } from "../../ui/cli.tsx";
import { wholePercents } from "../../ui/format.ts";
import { Command, Empty, Fact, Loading, Name, OnlyNow, LoadError } from "../../ui/parts.tsx";
import { Prose } from "../../ui/prose.tsx";
import { Spans } from "../../ui/spans.tsx";
import { State } from "../../ui/states.tsx";
import { ChangeButton, Confirm, ConfirmButton } from "../actions/change-buttons.tsx";
import { ActivityOnRequest, Charts, EndedJobs } from "./queue-activity.tsx";
import { JobsByState } from "../jobs/jobs-by-state.tsx";
import { Limits } from "./limits.tsx";

export function Queues() {
  const queues = useQueues();
  const [span, setSpan] = useState<Span>("15m");
  const summed = useQueueActivity(span);
  const isHistorical = useIsHistorical();
  useCli([
    { does: "This list", command: "skein queue list" },
    { does: "A queue’s rates, failures and backlog", command: "skein queue get NAME" },
    { does: "Pause one", command: "skein queue pause NAME" },
    { does: "Set its share of the cluster", command: "skein queue set NAME --weight 2" },
    { does: "Set a rate limit", command: "skein queue set NAME --rate 100/1m" },
    { does: "Keep its jobs for a day", command: "skein queue set NAME --keep 1d" },
    { does: "Alert sooner on a stall", command: "skein queue set NAME --stall-after 2m" },
    { does: "The limits on calls", command: "skein limit list" },
  ]);
  if (queues.error && !queues.data) return <LoadError error={queues.error} what="The queues" />;
  if (!queues.data) return <Loading what="queues" />;
  // Replicas go before all queues. Theirs has no share, and nobody can pause it.
  const items = queues.data.items.filter(({ name }) => name !== servicesQueue);
  // Only queues with work get a share.
  const fair = wholePercents(items.map((queue) => (isBusy(queue) ? queue.weight : 0)));
  const now = wholePercents(items.map(({ assigned }) => assigned));
  const activities = new Map(isHistorical ? [] : summed.data?.items.map((one) => [one.queue, one]));
  const isCut = !isHistorical && Boolean(summed.data?.partial);
  return (
    <div className="page">
      <div className="head-line">
        <h1>Queues</h1>
        <span className="grow" />
        {isHistorical ? null : <Spans span={span} onChoose={setSpan} />}
      </div>
      {isHistorical ? <OnlyNow what="Rates and finished jobs" /> : null}
      {summed.error && !summed.data && !isHistorical ? (
        <LoadError error={summed.error} what="The rates" />
      ) : null}
      {items.length === 0 ? (
        <Empty why="No queues yet. A queue is created by its first job.">
          <Command text="skein run --queue nightly -- echo hi" />
        </Empty>
      ) : (
        <ul className="queues">
          {items.map((queue, at) => (
            <QueueCard
              key={queue.name}
              queue={queue}
              fair={fair[at] ?? 0}
              now={now[at] ?? 0}
              activity={activities.get(queue.name)}
            >
              {isCut ? (
                <ActivityOnRequest queue={queue.name} ready={readyIn(queue)} span={span} />
              ) : null}
            </QueueCard>
          ))}
        </ul>
      )}
      {isHistorical ? null : <Limits />}
    </div>
  );
}

const readyIn = ({ phases }: QueueView): number => phases.tasks.ready;
const isBusy = (queue: QueueView): boolean =>
  queue.assigned > 0 || (readyIn(queue) > 0 && !queue.paused);

function QueueCard(props: {
  readonly queue: QueueView;
  /** In percent: `fair` by weight among the busy queues, and `now` of all assigned tasks. */
  readonly fair: number;
  readonly now: number;
  readonly activity: QueueActivity | undefined;
  /** Shown in place of a missing activity. */
  readonly children: ReactNode;
}) {
  const { queue, fair, now, activity } = props;
  const isHistorical = useIsHistorical();
  return (
    <li className="card">
      <header>
        <h2>
          <Link to="/jobs" search={{ filter: isTerm("queue", queue.name) }}>
            <Name text={queue.name} />
          </Link>
        </h2>
        {queue.paused ? <State state="paused" /> : <span className="note">open</span>}
        <span className="grow" />
        <Allowed>
          <PauseSwitch queue={queue} />
        </Allowed>
      </header>
      {queue.paused ? (
        <p className="why-paused" dir="auto">
          {queue.pausedReason ?? "No reason was given."}
        </p>
      ) : null}
      <div className="standing">
        <dl className="facts big">
          <Fact name="Tasks ready">{count(readyIn(queue))}</Fact>
          <Fact name="Tasks running">
            {count(runningAmong(queue.assigned, queue))}
            {queue.runningMax > 0 ? <small> of {count(queue.runningMax)}</small> : null}
          </Fact>
          {activity ? <EndedJobs activity={activity} /> : null}
        </dl>
        <div className="shares">
          {isBusy(queue) ? (
            <>
              <Share name="fair share" percent={fair} tone="idle" />
              <Share name={isHistorical ? "at that time" : "current"} percent={now} tone="run" />
            </>
          ) : (
            <p className="note">{queue.paused ? "Paused: it has no share." : "Nothing to run."}</p>
          )}
          <p className="note">
            weight {queue.weight / 1_000}
            {queue.queuedMax > 0 ? `, at most ${count(queue.queuedMax)} waiting` : ""}
            {queue.rate ? `, rate limit ${rateText(queue.rate)}` : ""}
            {(queue.keepMs ?? queue.keepFailedMs) ? `, keeps jobs ${keepText(queue)}` : ""}
            {queue.stallAfterMs ? `, ${stallAfterText(queue.stallAfterMs)}` : ""}
          </p>
        </div>
      </div>
      <JobsByState phases={queue.phases} queue={queue.name} />
      {activity ? <Charts activity={activity} ready={readyIn(queue)} /> : props.children}
    </li>
  );
}

function Share({
  name,
  percent,
  tone,
}: {
  readonly name: string;
  readonly percent: number;
  readonly tone: string;
}) {
  return (
    <p className="share-line">
      <span className="dim">{name}</span>
      <span className="share" aria-hidden="true">
        <span className={`bg-${tone}`} style={{ width: `${percent}%` }} />
      </span>
      <span className="num">{percent} %</span>
    </p>
  );
}

function PauseSwitch({ queue }: { readonly queue: QueueView }) {
  const { name, paused } = queue;
  const [warning, setWarning] = useState<string>();
  const set = async (body: { paused: boolean; pausedReason?: string }) =>
    setWarning((await client.setQueue(name, body)).warning);
  if (!paused) {
    return (
      <ConfirmButton title={`Pause ${name}`} text="Pause" label={`Pause ${name}`}>
        {(close) => (
          <PauseForm
            queue={queue}
            pause={(reason) => set({ paused: true, ...(reason && { pausedReason: reason }) })}
            onClose={close}
          />
        )}
      </ConfirmButton>
    );
  }
  return (
    <>
      {warning ? (
        <span role="alert">
          <Prose text={warning} />
        </span>
      ) : null}
      <ChangeButton label={`Resume ${name}`} send={() => set({ paused: false })}>
        Resume
      </ChangeButton>
    </>
  );
}

function PauseForm(props: {
  readonly queue: QueueView;
  readonly pause: (reason: string) => Promise<void>;
  readonly onClose: () => void;
}) {
  const { queue, pause, onClose } = props;
  const [reason, setReason] = useState("");
  return (
    <Confirm verb="Pause" send={() => pause(reason.trim())} onClose={onClose}>
      <p>
        Running tasks continue, but no new ones start.{" "}
        {plural(readyIn(queue), "task is", "tasks are")} ready.
      </p>
      <label className="field">
        Reason (shown to others)
        <input maxLength={200} value={reason} onChange={(event) => setReason(event.target.value)} />
      </label>
    </Confirm>
  );
}
