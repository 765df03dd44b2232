import { defineConfig } from 'vite';

export default defineConfig({
  base: './', // the agent chooses the path at run time
  build: {
    outDir: '../assets',
    emptyOutDir: true,
    assetsDir: '_static',
    assetsInlineLimit: 0, // the CSP forbids data: URLs
    chunkSizeWarningLimit: 600, // the editor, which loads on demand
    license: { fileName: '_static/licenses.txt' },
    modulePreload: { polyfill: false },
  },
  server: { proxy: { '/v1': { target: 'http://127.0.0.1:8500' } } },
});
