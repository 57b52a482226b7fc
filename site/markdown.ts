// Makes VitePress read Markdown that is written for GitHub. By default, it compiles each page as a Vue template.

import { slug } from "github-slugger";
import type { MarkdownOptions } from "vitepress";
import { isImage, pagePath, targetOf, type Token } from "./documents.ts";

export const markdown: MarkdownOptions = {
  anchor: { slugify: (title) => slug(title) },
  // This extension would take text in braces for attributes.
  attrs: { disable: true },
  config(md) {
    md.disable("emoji");
    md.core.ruler.push("github", ({ tokens, env }) => {
      for (const token of tokens.flatMap((block) => block.children ?? block)) {
        adapt(token, env.relativePath ?? ".");
      }
    });
    const render = md.renderer.render.bind(md.renderer);
    md.renderer.render = (...args) => render(...args).replaceAll("{{", "&#123;&#123;");
  },
};

function adapt(token: Token, page: string): void {
  // The theme styles only fenced code, and has no grammar for hex dumps.
  if (token.type === "code_block" || token.info.startsWith("hex")) {
    token.type = "fence";
    token.info = "text";
  }
  // The only HTML in the documents is line breaks and comments. Any other tag is a placeholder.
  if (token.type.startsWith("html_") && /^<(?!br>|!--)/.test(token.content)) token.type = "text";
  const target = token.type === "link_open" ? targetOf(page, token) : undefined;
  if (target !== undefined && !isImage(target)) {
    token.attrSet("href", (token.attrGet("href") ?? "").replace(/^[^#]+/, `/${pagePath(target)}`));
  }
}
