// Shows an input, a result, or the value or error of a step.

import { plainParsed } from "../../../../src/values/decode.ts";
import { Copy } from "../../ui/parts.tsx";

/** It is empty for undefined. */
export function jsonOf(value: unknown): string {
  return value === undefined ? "" : JSON.stringify(plainParsed(structuredClone(value)), null, 2);
}

interface ValueProps {
  readonly name: string;
  readonly text: string;
  /** Why the value could not be stored. */
  readonly unusable?: string | undefined;
}

/** Laying out megabytes of text would freeze the page. */
const shownCharsMax = 500_000;

export function Value({ name, text, unusable }: ValueProps) {
  return (
    <div className="task-value">
      <h3>
        {name} {text === "" ? null : <Copy text={text} label={`Copy the ${name.toLowerCase()}`} />}
      </h3>
      {text === "" ? (
        <p className="dim">
          {unusable === undefined ? "None." : `It could not be stored: ${unusable}`}
        </p>
      ) : (
        <pre tabIndex={0} aria-label={name} dir="auto">
          {text.slice(0, shownCharsMax)}
        </pre>
      )}
      {text.length > shownCharsMax ? (
        <p className="dim">Only the beginning is shown. Copy it to get the entire value.</p>
      ) : null}
    </div>
  );
}
