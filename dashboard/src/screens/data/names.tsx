// The values that are kept under names. A row opens the value's copies and the jobs that use it.

import { Link } from "@tanstack/react-router";
import type { NameView } from "../../../../src/client/index.ts";
import { shortId, sizeText } from "../../../../src/text/format.ts";
import { useNameInfo, useNames } from "../../api/queries.ts";
import { exactTime } from "../../ui/format.ts";
import { NamedList } from "../../ui/named-list.tsx";
import { Ago, Loading, Owner, LoadError } from "../../ui/parts.tsx";
import type { Column } from "../../ui/table.tsx";
import { Copies } from "./copies.tsx";

export function Names() {
  return (
    <section aria-label="Names">
      <NamedList
        heading={<h2>Names</h2>}
        label="Named values"
        nameHead="Name"
        useList={useNames}
        columns={columns}
        empty={{ why: "No named values yet.", command: "skein data put PATH" }}
        details={(name) => <Details name={name} />}
      />
    </section>
  );
}

function Details({ name }: { readonly name: string }) {
  const { data, error } = useNameInfo(name);
  if (error) return <LoadError error={error} what="This value" />;
  if (!data) return <Loading what="copies" />;
  return (
    <>
      {data.payloads.length > 0 ? (
        <Copies payloads={data.payloads} />
      ) : (
        <p>This value is small, so it is stored in the journal.</p>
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

const columns: readonly Column<NameView>[] = [
  { id: "kind", head: "Kind", width: "56px", cell: ({ kind }) => kind },
  { id: "size", head: "Size", width: "84px", end: true, cell: ({ size }) => sizeText(size) },
  { id: "by", head: "By", from: 800, width: "100px", cell: ({ by }) => <Owner by={by} /> },
  { id: "kept", head: "Stored", from: 480, width: "96px", cell: ({ kept }) => <Ago at={kept} /> },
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
