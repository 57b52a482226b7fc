// One schedule in a dialog: its settings, its next runs in its own time zone, and what its owner can do.

import { Link, useNavigate } from "@tanstack/react-router";
import { SkeinError, type ScheduleView } from "../../../../src/client/index.ts";
import { whom } from "../../../../src/display/whom.ts";
import { shownCommand } from "../../../../src/display/shown-command.ts";
import { isTerm } from "../../../../src/protocol/filter-fields.ts";
import { localTime, missedLabels } from "../../../../src/display/schedule-text.ts";
import { overlapLabels, timingText } from "../../../../src/display/schedule-text.ts";
import { age, plural, shortId } from "../../../../src/text/format.ts";
import { useAccess } from "../../api/access.ts";
import { client } from "../../api/client.ts";
import { useIsHistorical, useShownTime } from "../../api/point-in-time.ts";
import { useSchedule } from "../../api/queries.ts";
import { exactTime } from "../../ui/format.ts";
import { Command, Fact, Loading, Name, LoadError, useNow } from "../../ui/parts.tsx";
import { State } from "../../ui/states.tsx";
import { Prose } from "../../ui/prose.tsx";
import { ChangeButton, failureOf } from "../actions/change-buttons.tsx";
import { mayHaveSent, sendOnce } from "../actions/send-once.ts";
import { isUnknown, useSending } from "../actions/sending.ts";

export function ScheduleDetails({ name }: { readonly name: string }) {
  const { data: schedule, error } = useSchedule(name);
  const { mayChange } = useAccess();
  // An outage must not hide the outcome of an action.
  if (error && (!schedule || !isUnknown(error)))
    return <LoadError error={error} what="This schedule" />;
  if (!schedule) return <Loading what="the schedule" />;
  const { argv, env = [], skipped, stopped, next } = schedule;
  return (
    <>
      <dl className="schedule">
        {stopped ? (
          <Fact name="Problem">
            <p className="tone-bad">
              <Prose text={stopped.why} />
            </p>
            <Command text={stopped.hint} />
          </Fact>
        ) : null}
        <Fact name="When">{timingText(schedule)}</Fact>
        {schedule.warning ? (
          <Fact name="Warning">
            <Prose text={schedule.warning} />
          </Fact>
        ) : null}
        <Fact name="Next runs">
          {schedule.paused ? (
            <>
              <State state="paused" /> <bdi>{schedule.pausedReason}</bdi>
            </>
          ) : null}
          {schedule.ended ? <State state="ended" /> : null}
          {next.map((time) => (
            <div key={time}>
              {localTime(schedule, time)}{" "}
              <span className="dim">
                <Until at={time} />
              </span>
            </div>
          ))}
        </Fact>
        <Fact name="Last run">
          <LastRun schedule={schedule} />
        </Fact>
        {skipped ? (
          <Fact name="Skipped">
            {localTime(schedule, skipped.scheduled)}. <Prose text={skipped.why} />
          </Fact>
        ) : null}
        <Fact name={argv ? "Command" : "Task"}>
          <code>{argv ? shownCommand(argv) : schedule.task}</code>
        </Fact>
        {env.length > 0 ? <Fact name="Variables">{env.join(", ")}</Fact> : null}
        <Fact name="Queue">{schedule.queue}</Fact>
        <Fact name="Overlap">{overlapLabels[schedule.overlap]}</Fact>
        <Fact name="Missed runs">{missedLabels[schedule.missed]}</Fact>
        <Fact name="Owner">
          <Name text={whom(schedule.by)} />
        </Fact>
      </dl>
      <p>
        <Link to="/jobs" search={{ filter: isTerm("label.schedule", name) }}>
          All runs
        </Link>
      </p>
      {mayChange(schedule) ? <Actions schedule={schedule} /> : null}
    </>
  );
}

function LastRun({ schedule }: { readonly schedule: ScheduleView }) {
  const { last, failures } = schedule;
  if (!last) return <span className="dim">none yet</span>;
  return (
    <>
      {localTime(schedule, last.scheduled)}{" "}
      <Link to="/jobs/$job" params={{ job: last.job }}>
        <code>{shortId(last.job)}</code>
      </Link>{" "}
      <State state={last.ended ?? "submitted"} />
      {failures > 1 ? (
        <div>{plural(failures, "run")} have failed since the last success.</div>
      ) : null}
    </>
  );
}

function Actions({ schedule: { name, paused } }: { readonly schedule: ScheduleView }) {
  const navigate = useNavigate();
  const sending = useSending();
  const subject = `run schedule ${name}`;
  const run = async () => {
    const { id, skipped } = await sendOnce(subject, "runSchedule", { params: { schedule: name } });
    if (skipped) {
      const message = `No run was started, because job ${shortId(id)} has not finished.`;
      throw new SkeinError("conflict", message, { hint: "" });
    }
    await navigate({ to: "/jobs/$job", params: { job: id } });
  };
  const failure = failureOf(sending);
  return (
    <>
      {failure === undefined ? null : (
        <p className="error-note" role="alert">
          <Prose text={failure} />
        </p>
      )}
      {mayHaveSent(subject) ? (
        <p className="caution">
          Your last click may have started a run. If it has, “Run now” opens that run and starts no
          other.
        </p>
      ) : null}
      <footer>
        <ChangeButton
          key={String(paused)}
          send={() => client.pauseSchedule(name, { paused: !paused })}
        >
          {paused ? "Resume" : "Pause"}
        </ChangeButton>
        <button
          type="button"
          className="primary"
          aria-disabled={sending.isBusy}
          onClick={({ detail }) => detail > 1 || sending.send(run)}
        >
          {sending.isBusy ? "Working …" : "Run now"}
        </button>
      </footer>
    </>
  );
}

/** Shows the time until a run, with the exact time on hover. */
export function Until({ at }: { readonly at: string }) {
  // Re-render every second.
  useNow();
  const ms = Math.max(0, Date.parse(at) - useShownTime());
  const isHistorical = useIsHistorical();
  return (
    <time dateTime={at} title={exactTime(at)}>
      {ms < 1_000 && !isHistorical ? "now" : `in ${age(ms)}`}
    </time>
  );
}
