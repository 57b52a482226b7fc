// The installers that environments use. A worker announces those on its PATH as labels, which jobs require.

/** Any one of a tool's programs will do. */
export const toolPrograms = { conda: ["micromamba", "conda"], uv: ["uv"], npm: ["npm"] } as const;

export type Tool = keyof typeof toolPrograms;

export function toolLabel(tool: Tool): { readonly name: string; readonly value: string } {
  return { name: `tool.${tool}`, value: "on" };
}

/** Names the programs that a tool's label stands for. Returns undefined for any other label. */
export function toolText(label: string, value: string): string | undefined {
  const found = Object.entries(toolPrograms).find(([tool]) => label === `tool.${tool}`);
  return value === "on" ? found?.[1].join(" or ") : undefined;
}
