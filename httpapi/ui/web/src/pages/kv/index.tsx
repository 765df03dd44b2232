export { NotFound as default } from '../../components/States';
