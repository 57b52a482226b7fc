// A service's replicas. Each one is a task of its version's job, and links to that task's screen.

import { Link, useNavigate } from "@tanstack/react-router";
import type { AnyView } from "../../../../src/client/index.ts";
import { replicaLabel } from "../../../../src/display/service-text.ts";
import { count } from "../../../../src/text/format.ts";
import { Ago, Card, Empty, Name } from "../../ui/parts.tsx";
import { ServiceState } from "../../ui/states.tsx";
import { Table, type Column } from "../../ui/table.tsx";

type ReplicaView = AnyView<"service">["replicaList"][number];

export function Replicas({ service }: { readonly service: AnyView<"service"> }) {
  const navigate = useNavigate();
  const { replicaList, state, replicas } = service;
  const wakes = state === "asleep" && replicas.max > 0;
  return (
    <Card title="Replicas" wide>
      {replicaList.length === 0 ? (
        <Empty
          why={
            wakes
              ? "No replicas are running. The next call starts one."
              : "No replicas are running."
          }
        />
      ) : (
        <Table
          label="Replicas"
          columns={service.asOf ? columns.filter(({ id }) => id !== "calls") : columns}
          rows={replicaList}
          keyOf={({ job, task }) => `${job}/${task}`}
          onOpen={(replica) => void navigate(taskOf(replica))}
          total={replicaList.length}
        />
      )}
    </Card>
  );
}

const taskOf = ({ job, task }: ReplicaView) =>
  ({ to: "/jobs/$job/$task", params: { job, task: String(task) } }) as const;

const none = <span className="dim">–</span>;

const columns: readonly Column<ReplicaView>[] = [
  {
    id: "state",
    head: "State",
    width: "88px",
    cell: ({ state }) => <ServiceState state={state} />,
  },
  {
    id: "replica",
    head: "Replica",
    width: "60px",
    cell: (one) => <Link {...taskOf(one)}>{replicaLabel(one.version, one.task)}</Link>,
  },
  {
    id: "worker",
    head: "Worker",
    width: "minmax(64px, 1fr)",
    cell: ({ worker }) =>
      worker === null ? (
        none
      ) : (
        <Link to="/workers/$worker" params={{ worker }}>
          <Name text={worker} />
        </Link>
      ),
  },
  {
    id: "zone",
    from: 600,
    head: "Zone",
    width: "minmax(60px, 0.6fr)",
    cell: ({ zone }) => (zone === null ? none : <Name text={zone} />),
  },
  {
    id: "calls",
    head: "In flight",
    width: "60px",
    end: true,
    cell: ({ calls = null }) => (calls === null ? none : count(calls)),
  },
  {
    id: "restarts",
    from: 440,
    head: "Restarts",
    width: "64px",
    end: true,
    cell: ({ ends }) => <span className={ends > 0 ? "tone-bad" : "dim"}>{count(ends)}</span>,
  },
  {
    id: "end",
    from: 760,
    head: "Last exit",
    width: "minmax(120px, 3fr)",
    cell: ({ lastEnd }) => (lastEnd === null ? none : <Name text={lastEnd} />),
  },
  {
    id: "since",
    from: 520,
    head: "Since",
    width: "88px",
    end: true,
    cell: ({ since }) => <Ago at={since} />,
  },
];
