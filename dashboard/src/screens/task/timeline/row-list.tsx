// The virtualized rows of a timeline. The list is one stop for the Tab key, and the arrow keys move within it.

import { defaultRangeExtractor, useVirtualizer } from "@tanstack/react-virtual";
import { useCallback, useEffect, useRef, type KeyboardEvent } from "react";
import { Axis } from "./bars.tsx";
import { Details, type Owner } from "./details.tsx";
import { RowLine } from "./row-line.tsx";
import type { Row } from "./row.ts";
import type { TimeScale } from "./time-scale.ts";

/** Rows are named by their keys, which stay the same while the task adds others. */
export interface Cursor {
  readonly focused?: string | undefined;
  readonly opened?: string | undefined;
  /** Whether the list scrolls to the focused row, or also moves the keyboard's focus there. */
  readonly takes?: "view" | "focus";
}

interface Props {
  readonly rows: readonly Row[];
  /** When this changes, the list returns to its top. */
  readonly order: string;
  readonly scale: TimeScale;
  readonly owner: Owner;
  readonly cursor: Cursor;
  readonly onMove: (cursor: Cursor) => void;
}

const rowPx = 30;
const pageRows = 15;

export function RowList(props: Props) {
  const { rows, scale, owner, cursor, onMove } = props;
  const { scroller, virtual, focused } = useRows(props);
  const onKeyDown = (event: KeyboardEvent) => {
    const to = targetOf(event, focused, rows.length - 1);
    if (to === undefined) return;
    event.preventDefault();
    onMove({ ...cursor, focused: rows[to]?.key, takes: "focus" });
  };
  return (
    <div className="flow">
      <Axis scale={scale} hasVersions={rows.some(({ version }) => version)} />
      <div className="flow-rows" ref={scroller}>
        <ol aria-label="Steps" style={{ height: virtual.getTotalSize() }} onKeyDown={onKeyDown}>
          {virtual.getVirtualItems().map(({ index, start }) => {
            const row = rows[index];
            if (!row) return null;
            const isOpened = row.key === cursor.opened;
            return (
              <li
                key={row.key}
                ref={virtual.measureElement}
                data-index={index}
                aria-posinset={index + 1}
                aria-setsize={rows.length}
                className={isOpened ? "opened" : undefined}
                style={{ transform: `translateY(${start}px)` }}
              >
                <RowLine
                  row={row}
                  scale={scale}
                  owner={owner}
                  isFocused={index === focused}
                  isOpened={isOpened}
                  onToggle={() =>
                    onMove({ focused: row.key, opened: isOpened ? undefined : row.key })
                  }
                />
                {isOpened ? <Details row={row} owner={owner} /> : null}
              </li>
            );
          })}
        </ol>
      </div>
    </div>
  );
}

function useRows({ rows, order, cursor }: Props) {
  const scroller = useRef<HTMLDivElement>(null);
  const indexOf = (key: string | undefined) => rows.findIndex((row) => row.key === key);
  const focused = Math.max(0, indexOf(cursor.focused));
  const opened = indexOf(cursor.opened);
  const virtual = useVirtualizer({
    count: rows.length,
    getScrollElement: () => scroller.current,
    getItemKey: useCallback((index: number) => rows[index]?.key ?? index, [rows]),
    estimateSize: () => rowPx,
    overscan: 10,
    // These two rows stay mounted outside the view, or they would lose the focus and their log.
    rangeExtractor: (range) =>
      [...new Set([...defaultRangeExtractor(range), focused, opened])]
        .filter((index) => index >= 0)
        .toSorted((a, b) => a - b),
  });
  useEffect(() => {
    scroller.current?.scrollTo({ top: 0 });
  }, [order]);
  // Only a move of the cursor scrolls. New rows do not.
  useEffect(() => {
    if (!cursor.takes) return;
    virtual.scrollToIndex(focused, { align: cursor.takes === "view" ? "start" : "auto" });
    if (cursor.takes === "focus")
      scroller.current?.querySelector<HTMLElement>(`[data-index="${focused}"] .flow-name`)?.focus();
  }, [cursor]);
  return { scroller, virtual, focused };
}

/** The index of the row that a key moves to. */
function targetOf(event: KeyboardEvent, at: number, last: number): number | undefined {
  const isOnRow = event.target instanceof Element && event.target.matches(".flow-name");
  if (!isOnRow || event.metaKey || event.ctrlKey || event.altKey) return undefined;
  const to = {
    ArrowDown: at + 1,
    j: at + 1,
    ArrowUp: at - 1,
    k: at - 1,
    PageDown: at + pageRows,
    PageUp: at - pageRows,
    Home: 0,
    End: last,
  }[event.key];
  return to === undefined ? undefined : Math.max(0, Math.min(last, to));
}
