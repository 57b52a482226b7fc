// The installers that environments use. A worker announces those on its PATH as labels, which jobs require.

/** Any one of a tool's programs will do. */
export const toolPrograms = { conda: ["micromamba", "conda"], uv: ["uv"], npm: ["npm"] } as const;

export type Tool = keyof typeof toolPrograms;

export function toolLabel(tool: Tool): { readonly name: string; readonly value: string } {
  return { name: `tool.${tool}`, value: "on" };
}
