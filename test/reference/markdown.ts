// The pieces of Markdown that the generated pages share.

/** Joins blocks with blank lines, and leaves out the empty ones. */
export function blocks(...parts: readonly string[]): string {
  return parts.filter((part) => part !== "").join("\n\n");
}

export function page(title: string, source: string, ...parts: readonly string[]): string {
  const note = `<!-- Do not edit. \`npm run reference\` writes this page from ${source}. -->`;
  return `${blocks(`# ${title}`, note, ...parts)}\n`;
}

/** A table without the columns that are empty in every row. It is empty without rows. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return "";
  const used = head.map((_, at) => rows.some((row) => row[at]));
  const line = (cells: readonly string[]) =>
    `| ${cells
      .filter((_, at) => used[at])
      .map((cell) => oneLine(cell).replaceAll("|", "\\|"))
      .join(" | ")} |`;
  return [head, head.map(() => "---"), ...rows].map(line).join("\n");
}

export function oneLine(text: string): string {
  return text.replaceAll(/\s+/g, " ").trim();
}

export function code(text: string): string {
  return text.includes("`") ? `\`\` ${text} \`\`` : `\`${text}\``;
}

export function fenced(language: string, text: string): string {
  return `\`\`\`${language}\n${text}\n\`\`\``;
}

/** Escapes what Markdown would take for markup. Code spans stay as they are. */
export function prose(text: string): string {
  return text.replaceAll(/`[^`]*`|[<*\\]/g, (found) => (found.length > 1 ? found : `\\${found}`));
}

/** A link to a heading of the same page. */
export function link(text: string, heading: string): string {
  return `[${text}](#${anchorOf(heading)})`;
}

export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
    .replaceAll(" ", "-");
}
