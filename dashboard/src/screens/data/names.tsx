// The values that are kept under names. A row opens the value's copies and the jobs that use it.

import { Link } from "@tanstack/react-router";
import { useState } from "react";
import type { NameView } from "../../../../src/client/index.ts";
import { usePages } from "../../api/pages.ts";
import { useNameInfo, useNames } from "../../api/queries.ts";
import { Dialog } from "../../ui/dialog.tsx";
import { bytes, exactTime, shortId } from "../../ui/format.ts";
import { Ago, Command, Empty, Loaded, Loading, Name, Trouble } from "../../ui/parts.tsx";
import { Table, type Column } from "../../ui/table.tsx";
import { Copies } from "./copies.tsx";

const keyOf = ({ name }: NameView): string => name;

export function Names() {
  const [prefix, setPrefix] = useState("");
  const [open, setOpen] = useState<string>();
  const list = useNames(prefix);
  const { rows, total, more } = usePages(list, keyOf);
  return (
    <section aria-label="Names">
      <div className="head-line">
        <h2>Names</h2>
        <Loaded rows={rows.length} total={total} />
        <span className="grow" />
        <input
          aria-label="Name begins with"
          placeholder="Begins with"
          value={prefix}
          onChange={(event) => setPrefix(event.target.value)}
        />
      </div>
      {list.error && !list.data ? <Trouble error={list.error} what="The names" /> : null}
      {list.data && rows.length === 0 ? (
        <Empty
          why={prefix === "" ? "Nothing is kept under a name yet." : "No name begins like this."}
        >
          <Command text="skein data put PATH" />
        </Empty>
      ) : null}
      {rows.length > 0 ? (
        <Table
          label="Kept values"
          columns={columnsFor(setOpen)}
          rows={rows}
          keyOf={keyOf}
          onOpen={({ name }) => setOpen(name)}
          more={more}
          total={total}
        />
      ) : null}
      <Dialog
        title={open ?? "Kept value"}
        open={open !== undefined}
        onClose={() => setOpen(undefined)}
      >
        {open === undefined ? null : <Details name={open} />}
      </Dialog>
    </section>
  );
}

function Details({ name }: { readonly name: string }) {
  const { data, error } = useNameInfo(name);
  if (error) return <Trouble error={error} what="This value" />;
  if (!data) return <Loading what="copies" />;
  return (
    <>
      {data.payloads.length > 0 ? (
        <Copies payloads={data.payloads} />
      ) : (
        <p>This value is small, so the journal holds it.</p>
      )}
      <p className="users">
        {data.jobs.length > 0 ? "Used by" : "No current job uses it."}
        {data.jobs.map((job) => (
          <Link key={job} to="/jobs/$job" params={{ job }}>
            <code>{shortId(job)}</code>
          </Link>
        ))}
      </p>
    </>
  );
}

const columnsFor = (open: (name: string) => void): readonly Column<NameView>[] => [
  {
    id: "name",
    head: "Name",
    width: "minmax(110px, 1fr)",
    cell: ({ name }) => (
      <button type="button" className="as-link" onClick={() => open(name)}>
        <Name text={name} />
      </button>
    ),
  },
  { id: "kind", head: "Kind", width: "56px", cell: ({ kind }) => kind },
  { id: "size", head: "Size", width: "84px", end: true, cell: ({ size }) => bytes(size) },
  { id: "by", head: "By", from: 800, width: "100px", cell: ({ by }) => <Name text={by} /> },
  { id: "kept", head: "Kept", from: 480, width: "96px", cell: ({ kept }) => <Ago at={kept} /> },
  {
    id: "until",
    head: "Expires",
    from: 680,
    width: "96px",
    cell: ({ until }) =>
      until === null ? (
        <span className="dim">never</span>
      ) : (
        <time dateTime={until} title={exactTime(until)}>
          {until.slice(0, 10)}
        </time>
      ),
  },
];
