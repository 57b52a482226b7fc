// Shows a sentence of the master, which puts commands and options between backticks.

export function Prose({ text }: { readonly text: string | null | undefined }) {
  const parts = text?.split(/`([^`]+)`/) ?? [];
  return <>{parts.map((part, at) => (at % 2 === 0 ? part : <code key={at}>{part}</code>))}</>;
}
