// A paged list of things with names. It is searched by the beginning of a name, and a row opens a dialog.

import type { InfiniteData, UseInfiniteQueryResult } from "@tanstack/react-query";
import { useRouterState } from "@tanstack/react-router";
import { useEffect, useState, type ReactNode } from "react";
import { parseSearch } from "../api/address.ts";
import { usePages } from "../api/pages.ts";
import type { Page } from "../api/reads.ts";
import { Dialog } from "./dialog.tsx";
import { Command, Empty, Loaded, Loading, Name, LoadError } from "./parts.tsx";
import { Table, type Column } from "./table.tsx";

interface Named {
  readonly name: string;
}

export function NamedList<Row extends Named>(props: {
  readonly heading: ReactNode;
  /** What the rows are, in the plural, and the head of the column with their names. */
  readonly label: string;
  readonly nameHead: string;
  readonly useList: (prefix: string) => UseInfiniteQueryResult<InfiniteData<Page<Row>>>;
  /** The columns after the name. */
  readonly columns: readonly Column<Row>[];
  readonly empty: { readonly why: string; readonly command: string };
  readonly details: (name: string) => ReactNode;
}) {
  const { label, empty, useList } = props;
  const [prefix, setPrefix] = useState("");
  const [open, setOpen] = useState<string>();
  // The search leads here with a name.
  const wanted = useRouterState({
    select: ({ location }) => parseSearch(location.searchStr)["name"],
  });
  useEffect(() => setPrefix(wanted ?? ""), [wanted]);
  const list = useList(prefix);
  const { rows, total, more } = usePages<Row>(list, keyOf);
  const what = label.toLowerCase();
  return (
    <>
      <div className="head-line">
        {props.heading}
        {list.data ? <Loaded rows={rows.length} total={total} /> : null}
        <span className="grow" />
        <input
          aria-label="Name begins with"
          placeholder="Begins with"
          value={prefix}
          onChange={(event) => setPrefix(event.target.value)}
        />
      </div>
      {list.error && !list.data ? <LoadError error={list.error} what={`The ${what}`} /> : null}
      {!list.error && !list.data ? <Loading what={what} /> : null}
      {list.data && rows.length === 0 ? (
        <Empty why={prefix === "" ? empty.why : "No name has this prefix."}>
          <Command text={empty.command} />
        </Empty>
      ) : null}
      {rows.length > 0 ? (
        <Table<Row>
          label={label}
          columns={[nameColumn(props.nameHead, setOpen), ...props.columns]}
          rows={rows}
          keyOf={keyOf}
          onOpen={({ name }) => setOpen(name)}
          more={more}
          total={total}
        />
      ) : null}
      <Dialog title={open ?? label} open={open !== undefined} onClose={() => setOpen(undefined)}>
        {open === undefined ? null : props.details(open)}
      </Dialog>
    </>
  );
}

const keyOf = ({ name }: Named): string => name;

const nameColumn = (head: string, open: (name: string) => void): Column<Named> => ({
  id: "name",
  head,
  width: "minmax(100px, 1fr)",
  cell: ({ name }) => (
    <button type="button" className="as-link" onClick={() => open(name)}>
      <Name text={name} />
    </button>
  ),
});
