// The Masters screen: roles, lag, which failures the cluster survives, and step-down.

import type { MasterView, StatusView } from "../../../src/client/index.ts";
import { count, duration, plural, sizeText } from "../../../src/text/format.ts";
import { client } from "../api/client.ts";
import { useMasters, useStatus } from "../api/queries.ts";
import { Allowed } from "../ui/allowed.tsx";
import { useCli } from "../ui/cli.tsx";
import { DialogFooter } from "../ui/dialog.tsx";
import { Ago, Card, Fact, For, Loading, Name, LoadError } from "../ui/parts.tsx";
import { Prose } from "../ui/prose.tsx";
import { State } from "../ui/states.tsx";
import { ChangeButton, ConfirmButton } from "./actions/change-buttons.tsx";

export function Masters() {
  const masters = useMasters();
  const status = useStatus();
  const where =
    status.data?.journal.engine === "postgres"
      ? "--listen --journal URL"
      : "--id m2 --join http://HOST:7420";
  useCli([
    { does: "This list", command: "skein master list" },
    { does: "Hand over to another master", command: "skein master step-down" },
    { does: "Start another", command: `skein master ${where}` },
  ]);
  if (masters.error && !masters.data) return <LoadError error={masters.error} what="The masters" />;
  if (!masters.data) return <Loading what="masters" />;
  const { items, survives, term } = masters.data;
  return (
    <div className="page">
      <div className="head-line">
        <h1>Masters</h1>
        <span className="dim">term {count(term)}</span>
      </div>
      <p className="sentence small">
        <Prose text={survives} />
      </p>
      <ul className="cards">
        {items.map((master) => (
          <MasterCard key={master.id} master={master} term={term} others={items} />
        ))}
      </ul>
      {status.data ? (
        <Card title="Journal" wide>
          <dl className="facts">
            <Fact name="Engine">{status.data.journal.engine}</Fact>
            <Fact name="Batches">{count(status.data.journal.index)}</Fact>
            <Fact name="Trimmed to">{count(status.data.journal.trimmed)}</Fact>
            <Fact name="Size">{sizeText(status.data.journal.bytes ?? 0)}</Fact>
            <Fact name="Snapshot">
              {status.data.snapshot ? `at ${count(status.data.snapshot.index)}` : "none yet"}
            </Fact>
            <Fact name="State in memory">{sizeText(status.data.stateBytes)}</Fact>
            <Fact name="Cluster">
              <code>{status.data.journal.id}</code>
            </Fact>
          </dl>
        </Card>
      ) : null}
      <StoreCard database={status.data?.database} store={status.data?.store} />
    </div>
  );
}

function StoreCard({ database, store }: Pick<StatusView, "database" | "store">) {
  if (!store) return null;
  const { bucket, checkpoint, onlyOnMachines } = store;
  return (
    <Card title="Store" wide>
      <dl className="facts">
        {database ? (
          <>
            <Fact name="Database">
              <code>{database.address}</code>
            </Fact>
            <Fact name="Space used">
              {sizeText(database.bytes)} of {sizeText(database.bytesMax)}
            </Fact>
            <Fact name="Logs">
              {database.logBytesMax === 0 ? "no space" : sizeText(database.logBytes)}
            </Fact>
            <Fact name="Checkpoint">{checkpoint ? <Ago at={checkpoint.at} /> : "none yet"}</Fact>
          </>
        ) : null}
        <Fact name="Bucket">{bucket ? <code>{bucket.address}</code> : "none"}</Fact>
        <Fact name="Blobs only on machines">
          {onlyOnMachines ? count(onlyOnMachines.blobs) : "being counted"}
        </Fact>
      </dl>
    </Card>
  );
}

function MasterCard(props: {
  readonly master: MasterView;
  readonly term: number;
  readonly others: readonly MasterView[];
}) {
  const { master, term, others } = props;
  const number = (n: number | null) => (n === null ? "unknown" : count(n));
  return (
    <li className="card">
      <header>
        <h2>
          <Name text={master.id} />
        </h2>
        <State state={master.state} />
        <span className="grow" />
        {master.state === "leading" ? (
          <Allowed>
            <StepDown term={term} others={others} leader={master.id} />
          </Allowed>
        ) : null}
      </header>
      <dl className="facts tall">
        <Fact name="Address">
          <code>{master.address}</code>
        </Fact>
        {master.since === null ? null : (
          <Fact name="Leader for">
            <For since={master.since} />
          </Fact>
        )}
        <Fact name="Applied">{number(master.applied)}</Fact>
        <Fact name="Behind">
          {master.lag === null
            ? "unknown"
            : master.lag === 0
              ? "nothing"
              : plural(master.lag, "batch", "batches")}
        </Fact>
        <Fact name="Snapshot">{master.snapshot === 0 ? "none yet" : number(master.snapshot)}</Fact>
        <Fact name="Clock">
          {master.clockMs === null ? "unknown" : `${duration(Math.abs(master.clockMs))} off`}
        </Fact>
        <Fact name="Version">{master.version ?? "unknown"}</Fact>
      </dl>
    </li>
  );
}

function StepDown(props: {
  readonly term: number;
  readonly leader: string;
  readonly others: readonly MasterView[];
}) {
  const { term, leader, others } = props;
  const ready = others.filter(({ state }) => state === "standing by");
  if (ready.length === 0) return null;
  // With `term`, the master refuses a repeated request, which would make the new leader step down too.
  return (
    <ConfirmButton key={term} title={`Choose a leader to replace ${leader}`} text="Step down">
      {(close) => (
        <>
          <p>Submissions pause briefly; running tasks are not affected.</p>
          <DialogFooter onClose={close}>
            {ready.map(({ id }) => (
              <ChangeButton
                key={id}
                appearance="primary"
                send={() => client.stepDown({ to: id, term }).then(close)}
              >
                To {id}
              </ChangeButton>
            ))}
          </DialogFooter>
        </>
      )}
    </ConfirmButton>
  );
}
