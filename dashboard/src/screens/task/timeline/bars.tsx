// Draws a timeline's axis and its bars. The text of a row says the same, so screen readers skip them.

import { duration } from "../../../../../src/text/format.ts";
import { dayAndTime } from "../../../ui/format.ts";
import { isFailure, type Row } from "./row.ts";
import type { Break, TimeScale } from "./time-scale.ts";

/** Narrower breaks would hatch the entire chart, so only the bars that cross them are marked. */
const bandShareMin = 0.02;
const labelShareMin = 0.07;

const share = (value: number): string => `${value * 100}%`;
const positionOf = ({ left, width }: Pick<Break, "left" | "width">) => ({
  left: share(left),
  width: share(width),
});

export function Axis(props: { readonly scale: TimeScale; readonly hasVersions: boolean }) {
  const { scale, hasVersions } = props;
  const labelled = scale.breaks.filter(({ width }) => width >= labelShareMin);
  return (
    <div className="flow-line flow-axis">
      <span className="flow-ends">
        <span>{dayAndTime(scale.from)}</span>
        <span>{dayAndTime(scale.to)}</span>
      </span>
      <span className="flow-track" aria-hidden="true">
        {labelled.map((one) => (
          <span key={one.from} className="flow-break" style={positionOf(one)}>
            {duration(one.to - one.from)}
          </span>
        ))}
      </span>
      {hasVersions ? <span className="flow-version-name">App version</span> : null}
    </div>
  );
}

export function Track({ row, scale }: { readonly row: Row; readonly scale: TimeScale }) {
  const left = scale.at(row.from);
  const width = scale.at(row.to) - left;
  const bands = scale.breaks.filter((one) => one.width >= bandShareMin);
  const cut = scale.breaks.find(({ from, to }) => from >= row.from && to <= row.to);
  const appearance = `flow-${isFailure(row) ? "failure" : row.kind}`;
  const isMoment = row.ms === undefined || row.step?.inherited === true;
  const hasArrived = row.kind === "event" && row.state === "done";
  return (
    <span className="flow-track" aria-hidden="true">
      {bands.map((one) => (
        <span key={one.from} className="flow-break" style={positionOf(one)} />
      ))}
      {isMoment ? null : (
        <span
          className={`flow-bar ${appearance}${row.isOpen ? " open" : ""}`}
          style={positionOf({ left, width })}
        />
      )}
      {cut ? <span className="flow-cut" style={{ left: share(cut.left + cut.width / 2) }} /> : null}
      {isMoment || hasArrived ? (
        <span className={`flow-moment ${appearance}`} style={{ left: share(left + width) }} />
      ) : null}
    </span>
  );
}
