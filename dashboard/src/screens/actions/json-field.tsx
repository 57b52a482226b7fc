// A text area for JSON, with the result of its check.

import { useId, useRef } from "react";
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
            Show the location
          </button>
        )}
      </p>
    </div>
  );
}
