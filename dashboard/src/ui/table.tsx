// A virtualized table. While the user has scrolled down or has the focus inside, new rows wait behind a
// button, so nothing moves under the pointer or the focus.

import { useVirtualizer } from "@tanstack/react-virtual";
import {
  useCallback,
  useEffect,
  useMemo,
  useReducer,
  useRef,
  type KeyboardEvent,
  type ReactNode,
} from "react";
import { count } from "../../../src/text/format.ts";
import { useWidth } from "./canvas.ts";
import { fitting } from "./columns.ts";
import { holdBack } from "./held.ts";

export interface Column<Row> {
  readonly id: string;
  readonly head: string;
  /** A CSS grid track size. */
  readonly width: string;
  readonly end?: boolean;
  /** See columns.ts. */
  readonly from?: number;
  /** In a table up to this width, the cell gets a line of its own below the others, unless it is empty. */
  readonly belowUpTo?: number;
  readonly cell: (row: Row) => ReactNode;
}

export interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string;
  readonly onOpen: (row: Row) => void;
  /** Called when the user scrolls near the last row. */
  readonly more?: (() => void) | undefined;
  readonly total: number;
  /** The keys of the selected rows. Without it, rows cannot be selected. */
  readonly chosen?: { readonly has: (key: string) => boolean };
  /** By default, every row can be chosen. */
  readonly mayChoose?: (row: Row) => boolean;
  readonly onChoose?: (row: Row) => void;
  readonly nameOf?: (row: Row) => string;
  /** A row grows with its cells of the class `prose`. */
  readonly wraps?: boolean;
  /** Rows come so fast that none could be clicked. So they also wait while the pointer is over the table. */
  readonly isHighChurn?: boolean;
}

const rowPx = 28;
/** The width of a row's checkbox and the gap after it. */
const choicePx = 42;
export function Table<Row>(props: TableProps<Row>) {
  const scroller = useRef<HTMLDivElement>(null);
  const { ref: frame, width } = useWidth();
  const layout = layoutOf(props, width);
  const { rows, held, show, point } = useHeld(props, scroller);
  const virtual = useVirtualRows(props.keyOf, layout.grows, rows, scroller);
  const items = virtual.getVirtualItems();
  const last = items.at(-1)?.index ?? 0;
  const { more } = props;
  useEffect(() => {
    if (rows.length > 0 && last >= rows.length - 20) more?.();
  }, [last, rows.length, more]);
  return (
    <div className="table-frame" ref={frame}>
      {held > 0 ? (
        <button type="button" className="pill" onClick={show}>
          {count(held)}
          {held === props.rows.length && held < props.total ? "+" : ""} new ↑
        </button>
      ) : null}
      <div
        ref={scroller}
        className="table"
        role="table"
        aria-label={props.label}
        aria-rowcount={props.total + 1}
        tabIndex={0}
        onKeyDown={(event) => step(event, scroller.current)}
        onPointerMove={() => point(true)}
        onPointerLeave={() => point(false)}
      >
        <Head layout={layout} chooses={props.chosen !== undefined} />
        <div role="rowgroup" style={{ height: virtual.getTotalSize(), position: "relative" }}>
          {items.map(({ index, start }) => (
            <TableRow
              key={props.keyOf(rows[index] as Row)}
              row={rows[index] as Row}
              index={index}
              top={start}
              layout={layout}
              table={props}
              measure={layout.grows ? virtual.measureElement : undefined}
            />
          ))}
        </div>
      </div>
    </div>
  );
}

interface Layout<Row> {
  readonly columns: readonly Column<Row>[];
  readonly below: readonly Column<Row>[];
  readonly template: string;
  /** Whether rows differ in height. */
  readonly grows: boolean;
}

function layoutOf<Row>(
  { columns: all, chosen, wraps }: TableProps<Row>,
  tablePx: number,
): Layout<Row> {
  const below = all.filter(({ belowUpTo = -1 }) => tablePx <= belowUpTo);
  const beside = all.filter((column) => !below.includes(column));
  const columns = fitting(beside, tablePx, chosen ? choicePx : 0);
  const template = [chosen ? "28px" : "", ...columns.map(({ width }) => width)].join(" ");
  return { columns, below, template, grows: wraps === true || below.length > 0 };
}

function Head<Row>({
  layout,
  chooses,
}: {
  readonly layout: Layout<Row>;
  readonly chooses: boolean;
}) {
  return (
    <div
      className="tr head"
      role="row"
      aria-rowindex={1}
      style={{ gridTemplateColumns: layout.template }}
    >
      {chooses ? (
        <span role="columnheader">
          <span className="hidden">Selected</span>
        </span>
      ) : null}
      {layout.columns.map(({ id, head, end }) => (
        <span key={id} role="columnheader" className={end ? "end" : ""}>
          {head}
        </span>
      ))}
      {layout.below.map(({ id, head }) => (
        <span key={id} role="columnheader" className="hidden">
          {head}
        </span>
      ))}
    </div>
  );
}

function useVirtualRows<Row>(
  keyOf: (row: Row) => string,
  grows: boolean,
  rows: readonly Row[],
  scroller: { readonly current: HTMLElement | null },
) {
  // A measured height must stay with its row when new rows come in above it.
  const getItemKey = useCallback((index: number) => keyOf(rows[index] as Row), [keyOf, rows]);
  return useVirtualizer({
    count: rows.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => rowPx,
    overscan: 12,
    ...(grows && { getItemKey }),
  });
}

function TableRow<Row>(props: {
  readonly row: Row;
  readonly index: number;
  readonly top: number;
  readonly layout: Layout<Row>;
  readonly table: TableProps<Row>;
  readonly measure: ((element: HTMLElement | null) => void) | undefined;
}) {
  const { row, index, top, table } = props;
  const { template, columns, below } = props.layout;
  const shape = table.wraps ? " wraps" : below.length > 0 ? " lined" : "";
  const key = table.keyOf(row);
  const mayChoose = table.mayChoose?.(row) ?? true;
  const isChosen = table.chosen?.has(key) ?? false;
  return (
    <div
      ref={props.measure}
      className={`tr${isChosen ? " chosen" : ""}${shape}`}
      role="row"
      aria-rowindex={index + 2}
      data-index={index}
      tabIndex={-1}
      style={{ gridTemplateColumns: template, transform: `translateY(${top}px)` }}
      onClick={(event) => {
        const target = event.target as HTMLElement;
        const isMarking = getSelection()?.type === "Range";
        if (!target.closest("a, button, input, label") && !isMarking) table.onOpen(row);
      }}
      onKeyDown={(event) => {
        if (event.target !== event.currentTarget) return;
        if (event.key === "Enter") table.onOpen(row);
        if (event.key === " " || event.key === "x") {
          event.preventDefault();
          if (mayChoose) table.onChoose?.(row);
        }
      }}
    >
      {table.chosen ? (
        <span role="cell">
          <input
            type="checkbox"
            aria-label={`Select ${table.nameOf?.(row) ?? key}`}
            checked={isChosen}
            disabled={!mayChoose}
            onChange={() => table.onChoose?.(row)}
          />
        </span>
      ) : null}
      {columns.map(({ id, end, cell }) => (
        <span key={id} role="cell" className={end ? "end" : ""}>
          {cell(row)}
        </span>
      ))}
      {below.map(({ id, cell }) => (
        <span key={id} role="cell" className="below">
          {cell(row)}
        </span>
      ))}
    </div>
  );
}

/** Moves the focus between rows with j, k and the arrow keys. */
function step(event: KeyboardEvent, scroller: HTMLElement | null): void {
  const by = { j: 1, ArrowDown: 1, k: -1, ArrowUp: -1 }[event.key];
  const inText = (event.target as HTMLElement).matches("input:not([type=checkbox])");
  if (by === undefined || !scroller || inText || event.metaKey || event.ctrlKey) return;
  const row = (document.activeElement as HTMLElement | null)?.closest<HTMLElement>("[data-index]");
  const at = row ? Number(row.dataset["index"]) + by : 0;
  const next = scroller.querySelector<HTMLElement>(`[data-index="${at}"]`);
  if (!next) return;
  event.preventDefault();
  next.focus({ preventScroll: true });
  next.scrollIntoView({ block: "nearest" });
}

/** Holds back new rows while the user reads. The result is memoized, because scrolling renders often. */
function useHeld<Row>(
  { rows: incoming, total, keyOf, isHighChurn }: TableProps<Row>,
  scroller: { readonly current: HTMLElement | null },
) {
  const shown = useRef<readonly Row[]>([]);
  const isPointed = useRef(false);
  const [asked, ask] = useReducer((times: number) => times + 1, 0);
  const element = scroller.current;
  const isReading =
    (isHighChurn === true && isPointed.current) ||
    (element !== null && (element.scrollTop > 0 || element.contains(document.activeElement)));
  const { rows, held } = useMemo(
    () =>
      isReading
        ? holdBack(shown.current, incoming, incoming.length < total, keyOf)
        : { rows: incoming, held: 0 },
    [incoming, isReading, asked],
  );
  useEffect(() => {
    shown.current = rows;
  }, [rows]);
  return {
    rows,
    held,
    point: (is: boolean) => void (isPointed.current = is),
    show: () => {
      shown.current = incoming;
      ask();
      element?.scrollTo({ top: 0 });
    },
  };
}
