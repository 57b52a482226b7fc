// The Data screen: blobs that lack a copy, the values that are kept under names, and each worker's store.

import { Link, useNavigate } from "@tanstack/react-router";
import type { BlobsView } from "../../../../src/client/index.ts";
import { count, sizeText } from "../../../../src/text/format.ts";
import { useBlobs } from "../../api/queries.ts";
import { useCli } from "../../ui/cli.tsx";
import { Card, Empty, Fact, Loading, Name, LoadError } from "../../ui/parts.tsx";
import { Table, type Column } from "../../ui/table.tsx";
import { Copies } from "./copies.tsx";
import { Names } from "./names.tsx";
import { Prose } from "../../ui/prose.tsx";

export function Data() {
  const { data, error } = useBlobs();
  useCli([
    { does: "This list", command: "skein data list" },
    { does: "Store a file or directory", command: "skein data put PATH" },
    { does: "Download one", command: "skein data get NAME" },
    { does: "Remove a name", command: "skein data rm NAME" },
  ]);
  return (
    <div className="page data">
      <h1>Data</h1>
      {error && !data ? <LoadError error={error} what="The blobs" /> : null}
      {!data && !error ? <Loading what="blobs" /> : null}
      {data ? <Summary view={data} /> : null}
      <Names />
      {data ? <Stores workers={data.workers} /> : null}
    </div>
  );
}

function Summary({ view }: { readonly view: BlobsView }) {
  const atRisk = view.oneCopy + view.noCopy;
  return (
    <Card title="Blobs" note="files and values above 64 KiB" wide>
      <dl className="facts big">
        <Fact name="In use">{count(view.blobs)}</Fact>
        <Fact name="Size">{sizeText(view.bytes)}</Fact>
        <Fact name="With one copy">{count(view.oneCopy)}</Fact>
        <Fact name="Without a copy">
          <span className={view.noCopy > 0 ? "tone-bad" : undefined}>{count(view.noCopy)}</span>
        </Fact>
      </dl>
      {view.complete ? null : <p>Some workers have not listed their blobs yet.</p>}
      {view.notes.map((note) => (
        <p key={note}>
          <Prose text={note} />
        </p>
      ))}
      {view.atRisk.length === 0 ? null : (
        <details>
          <summary>
            Under-replicated blobs
            {view.atRisk.length < atRisk ? ` (the first ${view.atRisk.length})` : ""}
          </summary>
          <Copies payloads={view.atRisk} />
        </details>
      )}
    </Card>
  );
}

type Store = BlobsView["workers"][number];

function Stores({ workers }: { readonly workers: readonly Store[] }) {
  const navigate = useNavigate();
  return (
    <section aria-label="On workers">
      <h2>On workers</h2>
      {workers.length === 0 ? (
        <Empty why="No worker stores blobs, so the masters store all new data." />
      ) : (
        <Table
          label="Blobs by worker"
          columns={columns}
          rows={workers.toSorted((a, b) => a.id.localeCompare(b.id, "en", { numeric: true }))}
          keyOf={({ id }) => id}
          onOpen={({ id }) => void navigate({ to: "/workers/$worker", params: { worker: id } })}
          total={workers.length}
        />
      )}
    </section>
  );
}

const figure = { width: "84px", end: true };
const columns: readonly Column<Store>[] = [
  {
    id: "worker",
    head: "Worker",
    width: "minmax(80px, 1fr)",
    cell: ({ id }) => (
      <Link to="/workers/$worker" params={{ worker: id }}>
        <Name text={id} />
      </Link>
    ),
  },
  { ...figure, id: "blobs", head: "Blobs", from: 480, cell: (row) => count(row.blobs) },
  { ...figure, id: "size", head: "Size", cell: (row) => sizeText(row.bytes) },
  { ...figure, id: "room", head: "Capacity", cell: (row) => sizeText(row.roomBytes) },
  { ...figure, id: "sent", head: "Sent", from: 680, cell: (row) => sizeText(row.sentBytes) },
  {
    ...figure,
    id: "received",
    head: "Received",
    from: 680,
    cell: (row) => sizeText(row.receivedBytes),
  },
];
