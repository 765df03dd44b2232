import { render } from 'preact';
import { App } from './app/App';
import { startRouter } from './app/router';
import './styles/base.css';
import './styles/components.css';
import './styles/layout.css';

startRouter();
render(<App />, document.getElementById('app')!);
