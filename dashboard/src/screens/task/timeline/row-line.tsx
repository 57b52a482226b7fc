// One row of a timeline: its name, state, bar, duration and version, and below them what needs no click.

import { Link } from "@tanstack/react-router";
import type { MouseEvent } from "react";
import { runTime, shortId } from "../../../../../src/text/format.ts";
import { useLinkedJob } from "../../../api/queries.ts";
import { dayAndTime, exactTime } from "../../../ui/format.ts";
import { Icon } from "../../../ui/icons.tsx";
import { Name } from "../../../ui/parts.tsx";
import { shownState, State } from "../../../ui/states.tsx";
import { SendEvent } from "../../actions/send-event.tsx";
import { Track } from "./bars.tsx";
import type { Owner } from "./details.tsx";
import type { Row } from "./row.ts";
import type { TimeScale } from "./time-scale.ts";

export function RowLine(props: {
  readonly row: Row;
  readonly scale: TimeScale;
  readonly owner: Owner;
  readonly isFocused: boolean;
  readonly isOpened: boolean;
  readonly onToggle: () => void;
}) {
  const { row, scale, owner, isFocused, isOpened, onToggle } = props;
  const { name, note, step, ms, version, error } = row;
  // The button's click arrives here too, so the entire line is one target.
  const onClick = ({ target }: MouseEvent) => {
    if (!(target instanceof Element && target.closest("a"))) onToggle();
  };
  const role = step ? (step.parent === undefined ? "call" : "call nested") : row.kind;
  return (
    <>
      <div className="flow-line" onClick={onClick}>
        <button
          type="button"
          className={`flow-name is-${role}`}
          tabIndex={isFocused ? 0 : -1}
          aria-expanded={isOpened}
        >
          <Icon name="right" />
          <Name text={name} />{" "}
          {note ? (
            <span className="note" title={note}>
              {note}
            </span>
          ) : null}
        </button>
        <Status row={row} />
        <Track row={row} scale={scale} />
        <span className="flow-took num">{ms === undefined ? "" : runTime(ms)}</span>
        <span className="flow-version-name note">
          {version === undefined ? null : <Name text={version} />}
        </span>
      </div>
      {error && !isOpened ? (
        <p className="flow-more tone-bad">
          <Name text={`${error.name}: ${error.message}`} />
        </p>
      ) : null}
      {row.isOpen && step?.until !== undefined ? (
        <div className="flow-more">
          <span className="dim">
            until{" "}
            <time dateTime={step.until} title={exactTime(step.until)}>
              {dayAndTime(step.until)}
            </time>
          </span>
          {step.kind === "event" ? (
            <SendEvent job={owner.job.id} task={owner.task} name={name} />
          ) : null}
        </div>
      ) : null}
    </>
  );
}

/** The events of this job do not cover another one, so that job is polled until it has ended. */
function Status({ row: { job, state, step } }: { readonly row: Row }) {
  const linked = useLinkedJob(step?.childState ? undefined : job);
  const shown = linked ? shownState(linked) : state;
  return (
    <span className="flow-status">
      {shown === undefined ? null : <State state={shown} />}
      {job === undefined ? null : (
        <Link to="/jobs/$job" params={{ job }}>
          <code>{shortId(job)}</code>
        </Link>
      )}
    </span>
  );
}
