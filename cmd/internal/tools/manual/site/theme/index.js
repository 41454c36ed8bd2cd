import { onContentUpdated } from "vitepress";
import DefaultTheme from "vitepress/theme";
import Diagram from "./Diagram.vue";
import "./style.css";

// The sidebar is longer than the window.
function revealCurrentPage() {
  const link = document.querySelector(".VPSidebar .is-active a");
  if (!link) return;
  const { top, bottom } = link.getBoundingClientRect();
  if (top < 0 || bottom > innerHeight) link.closest(".VPSidebar").scrollBy(0, top - innerHeight / 2);
}

export default {
  extends: DefaultTheme,
  setup() {
    onContentUpdated(() => requestAnimationFrame(revealCurrentPage));
  },
  enhanceApp({ app }) {
    app.component("Diagram", Diagram);
  },
};
