// The field "as of" in the top line. It puts a point in time into the page's address.

import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import { parseWhen } from "../../../src/protocol/point-in-time/as-of.ts";
import { masterNow } from "../api/clock.ts";
import { usePointInTime, type PointInTime } from "../api/point-in-time.ts";
import { Icon } from "../ui/icons.tsx";
import { TimeInput, toField, toWhen } from "../ui/time-input.tsx";
import { useKeys } from "./keys.ts";

const steps = {
  "1 s": 1_000,
  "10 s": 10_000,
  "1 min": 60_000,
  "10 min": 600_000,
  "1 h": 3_600_000,
};

export function AsOfField({ keysOn }: { readonly keysOn: boolean }) {
  const pointInTime = usePointInTime();
  const navigate = useNavigate();
  const [stepMs, setStepMs] = useState(steps["1 min"]);
  const wall = wallOf(pointInTime);
  const go = (at: string | undefined) =>
    void navigate({ to: ".", search: (search) => ({ ...search, at }) });
  const step = (byMs: number) => {
    const next = (wall ?? Math.floor(masterNow() / 1_000) * 1_000) + byMs;
    go(next < masterNow() ? toWhen(next) : undefined);
  };
  const back = () => step(-stepMs);
  const forth = () => step(stepMs);
  useKeys({ "[": back, ...(pointInTime && { "]": forth, n: () => go(undefined) }) }, keysOn);
  return (
    <div className={pointInTime ? "as-of past" : "as-of"} role="group" aria-label="Time shown">
      <Entry wall={wall} onChoose={go} />
      <Step label="Step back in time" icon={pointInTime ? "left" : "back"} onClick={back} />
      {pointInTime ? (
        <>
          <select
            aria-label="Time increment"
            value={stepMs}
            onChange={(event) => setStepMs(Number(event.target.value))}
          >
            {Object.entries(steps).map(([name, ms]) => (
              <option key={name} value={ms}>
                {name}
              </option>
            ))}
          </select>
          <Step label="Step forward in time" icon="right" onClick={forth} />
        </>
      ) : null}
    </div>
  );
}

/** The time of a batch is known only when a master has answered. */
export function wallOf(pointInTime: PointInTime | undefined): number | undefined {
  if (pointInTime?.asOf) return Date.parse(pointInTime.asOf.time);
  const when = pointInTime && parseWhen(pointInTime.at);
  return when && "wall" in when ? when.wall : undefined;
}

/** A time counts only when it is submitted, because each digit that is typed makes another valid time. */
function Entry(props: {
  readonly wall: number | undefined;
  readonly onChoose: (at: string | undefined) => void;
}) {
  const { wall, onChoose } = props;
  const [typed, setTyped] = useState<{ over: number | undefined; text: string }>();
  // In the present, the field starts from the current time, so that changing the hour is enough.
  const [focusedAt, setFocusedAt] = useState<number>();
  const draft = typed?.over === wall ? typed?.text : undefined;
  const shown = wall ?? focusedAt;
  const value = draft ?? (shown === undefined ? "" : toField(shown));
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (draft !== undefined) onChoose(draft === "" ? undefined : toWhen(draft));
        setTyped(undefined);
      }}
    >
      <label>
        <span className="dim">as of</span>
        <TimeInput
          className={value === "" ? "dim" : ""}
          value={value}
          onChange={(event) => setTyped({ over: wall, text: event.target.value })}
          onFocus={() => setFocusedAt(masterNow())}
          onBlur={() => setFocusedAt(undefined)}
          onKeyDown={({ key }) => key === "Escape" && setTyped(undefined)}
        />
      </label>
      {draft === undefined ? null : (
        <button type="submit" className="primary">
          Show
        </button>
      )}
    </form>
  );
}

function Step(props: {
  readonly label: string;
  readonly icon: "back" | "left" | "right";
  readonly onClick: () => void;
}) {
  const { label, icon, onClick } = props;
  return (
    <button type="button" className="tool" aria-label={label} title={label} onClick={onClick}>
      <Icon name={icon} />
    </button>
  );
}
