<script>
// Mermaid is large, so it is copied instead of bundled, and only pages with a diagram load it.
import mermaidURL from "@mermaid-js/tiny/dist/mermaid.tiny.js?url";

let loading;
let drawings = 0;

function loadMermaid() {
  loading ??= new Promise((onload, onerror) => {
    document.head.append(Object.assign(document.createElement("script"), { src: mermaidURL, onload, onerror }));
  });
  return loading;
}
</script>

<script setup>
import { useData } from "vitepress";
import { onMounted, ref, watch } from "vue";

const props = defineProps({ source: String });
const { isDark } = useData();
const svg = ref("");

async function draw() {
  await loadMermaid();
  window.mermaid.initialize({ startOnLoad: false, theme: isDark.value ? "dark" : "neutral" });
  drawings++;
  const drawing = await window.mermaid.render(`diagram-${drawings}`, decodeURIComponent(props.source));
  svg.value = drawing.svg;
}

onMounted(draw);
watch(isDark, draw);
</script>

<template>
  <div class="diagram" v-html="svg" />
</template>
