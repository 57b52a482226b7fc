// A text area for JSON, with the result of its check, and the conversions between such text and a master's views.

import { useId, useRef } from "react";
import { parseForView } from "../../../../src/protocol/data/decode.ts";
import type { CheckedJson } from "./json-check.ts";

export function JsonField(props: {
  readonly label: string;
  readonly help: string;
  readonly text: string;
  readonly checked: CheckedJson;
  readonly onChange: (text: string) => void;
}) {
  const { label, help, text, checked, onChange } = props;
  const id = useId();
  const area = useRef<HTMLTextAreaElement>(null);
  const at = checked.kind === "invalid" ? checked.at : undefined;
  const select = (from: number) => {
    // Browsers scroll to the caret only when the field gets the focus.
    area.current?.setSelectionRange(from, from);
    area.current?.focus();
    area.current?.setSelectionRange(from, from + 1);
  };
  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      <textarea
        id={id}
        ref={area}
        rows={6}
        value={text}
        spellCheck={false}
        autoCapitalize="off"
        autoCorrect="off"
        aria-invalid={checked.kind === "invalid"}
        aria-describedby={`${id}-note`}
        onChange={(event) => onChange(event.target.value)}
      />
      <p id={`${id}-note`} className="note" aria-live="polite">
        {checked.kind === "invalid" ? (
          <span className="tone-bad">{checked.problem} </span>
        ) : (
          (checked.notice ?? help)
        )}
        {at === undefined ? null : (
          <button type="button" className="plain" onClick={() => select(at)}>
            Show the place
          </button>
        )}
      </p>
    </div>
  );
}

/** A view has a tag in place of a long integer. The quotes inside a string are escaped, so none can match. */
export function textOfView(value: unknown): string {
  const tag = /\{\s*"\$skein": "BigInt",\s*"of": "(-?\d+)"\s*\}/g;
  return JSON.stringify(value, null, 2).replace(tag, "$1");
}

/** Whether a master's view shows this JSON. */
export function isViewOf(value: unknown, json: string): boolean {
  return JSON.stringify(value) === JSON.stringify(parseForView(json));
}
