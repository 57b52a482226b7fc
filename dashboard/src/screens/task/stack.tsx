// An error's stack: the application's frames, and the full stack on request.

import { applicationStack } from "../../../../src/display/stack-text.ts";

export function Stack({ text }: { readonly text: string }) {
  const own = applicationStack(text);
  return (
    <>
      <pre tabIndex={0} aria-label="Stack">
        {own ?? text}
      </pre>
      {own === undefined ? null : <FullStack text={text} />}
    </>
  );
}

export function FullStack({ text }: { readonly text: string }) {
  return (
    <details className="full-stack">
      <summary>Full stack</summary>
      <pre tabIndex={0} aria-label="All frames">
        {text}
      </pre>
    </details>
  );
}
