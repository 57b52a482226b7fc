// Makes the page of errors from the table of errors and their causes.

import { errorCauses } from "../../src/protocol/error-causes.ts";
import { errorKinds, type ErrorCode } from "../../src/protocol/errors.ts";
import { blocks, page } from "./markdown.ts";

export function errorsPage(): string {
  const codes = Object.keys(errorKinds) as ErrorCode[]; // the table's own keys
  return page(
    "Errors",
    "src/protocol/errors.ts and src/protocol/error-causes.ts",
    `This page lists every error code with its cause and what to do about it. \`skein explain CODE\` and the API reference
(\`/v1/reference\`) show the same text.`,
    ...codes.map(section),
  );
}

function section(code: ErrorCode): string {
  const { title, status, exit, retryable, hint } = errorKinds[code];
  return blocks(
    `## ${code}`,
    `**${title}.** ${errorCauses[code]}`,
    `What to do: ${hint}${retryable ? " The same request may succeed later." : ""}`,
    `HTTP ${status}, exit code ${exit}.`,
  );
}
