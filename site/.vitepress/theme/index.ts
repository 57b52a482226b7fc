// The default theme, with the dashboard's colors.
export { default } from "vitepress/theme-without-fonts";
import "./style.css";
