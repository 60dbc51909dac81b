#!/usr/bin/env bash
# Looks for published vulnerabilities in the dependencies of the binary, the engine peft and the web UI.
# It exits with 0 if all three passed, 1 if something was found, and 2 if something was not checked.
#
# Behind a package mirror, a tool may report no findings although it has no database. So each tool must
# first report an old package that is known to be vulnerable.
#
# GOVULNDB=URL uses a mirror of Go's database.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 2
tools=$PWD/.cache/vulnerabilities
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Each check sets verdict.
go_modules() {
  local scan=("$tools/govulncheck" -db "${GOVULNDB:-https://vuln.go.dev}")
  verdict='not checked: govulncheck cannot be installed'
  GOBIN=$tools go install golang.org/x/vuln/cmd/govulncheck@v1.11.0 || return
  verdict='not checked: its database cannot be reached'
  [[ $("${scan[@]}" -mode query -json golang.org/x/text@v0.3.0) == *'"osv"'* ]] || return
  "${scan[@]}" ./cmd/tunemesh
  case $? in
  0) verdict=passed ;;
  3) verdict='FOUND vulnerabilities' ;;
  *) verdict='not checked: govulncheck failed' ;;
  esac
}

python_packages() {
  local scan=("$tools/python/bin/pip-audit" --disable-pip --no-deps --strict --progress-spinner off) pins result=passed
  verdict='not checked: pip-audit cannot be installed'
  [[ -x ${scan[0]} ]] || { python3 -m venv "$tools/python" && "$tools/python/bin/pip" -q install pip-audit==2.10.1; } || return
  verdict='not checked: its database cannot be reached'
  echo requests==2.19.0 > "$work/old.txt"
  [[ $("${scan[@]}" -f json -r "$work/old.txt" 2> /dev/null) == *'"fix_versions"'* ]] || return
  # The pins have several versions of some packages, but a list may have only one.
  grep -ohE '^[a-zA-Z0-9._-]+==[0-9a-z.]+' trainer/engine/peft/install/requirements/*.txt | sort -u |
    awk -F == -v dir="$work" '{ print > (dir "/pins" ++seen[$1] ".txt") }'
  for pins in "$work"/pins*.txt; do
    rm -f "$work/found"
    "${scan[@]}" -r "$pins" -o "$work/found" && continue
    if [[ -s $work/found ]]; then
      cat "$work/found"
      result='FOUND vulnerabilities'
    elif [[ $result == passed ]]; then
      result='not checked: pip-audit failed'
    fi
  done
  verdict=$result
}

npm_packages() {
  local report
  verdict='not checked: npm is not installed'
  command -v npm > /dev/null || return
  verdict='not checked: its database cannot be reached'
  echo '{"dependencies": {"lodash": "4.17.4"}}' > "$work/package.json"
  [[ $(cd "$work" && npm install --package-lock-only --no-audit --silent && npm audit --json --silent) == *'"fixAvailable"'* ]] || return
  if report=$(cd ui && npm audit --json --silent); then
    verdict=passed
  elif [[ $report == *'"fixAvailable"'* ]]; then
    (cd ui && npm audit)
    verdict='FOUND vulnerabilities'
  else
    verdict='not checked: npm audit failed'
  fi
}

summary=
for check in go_modules:govulncheck python_packages:pip-audit npm_packages:'npm audit'; do
  echo "== ${check#*:}"
  "${check%:*}"
  summary+=$(printf '\n%-12s %s' "${check#*:}" "$verdict")
done
echo "$summary"
case $summary in
*FOUND*) exit 1 ;;
*'not checked'*) exit 2 ;;
esac
