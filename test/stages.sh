#!/bin/bash
# Runs targets of the Makefile one after the other, also after a failure, and ends with a summary: test/stages.sh TARGET…
# The bundle must be built. The targets in MEANWHILE run beside the first one, with the processor time that it leaves.
set -u
trap 'exit 130' INT TERM HUP

summary=
failed=0
number=0
for target; do
	number=$((number + 1))
	echo "==> make $target ($number of $#)"
	if [ $number = 1 ] && [ -n "${MEANWHILE-}" ]; then
		mkdir -p build/test
		test/idle.sh make -k $MEANWHILE >build/test/meanwhile.log 2>&1 &
		meanwhile=$!
		trap 'kill $meanwhile 2>/dev/null' EXIT
	fi
	start=$SECONDS
	result=passed
	if ! make --no-print-directory -o bundle "$target"; then
		result=FAILED
		failed=$((failed + 1))
	fi
	# That work only fills caches. The later targets do the rest of it, and report its errors.
	if [ $number = 1 ] && [ -n "${meanwhile-}" ]; then
		kill $meanwhile 2>/dev/null
		wait $meanwhile
		trap - EXIT
	fi
	took=$((SECONDS - start))
	summary+=$(printf '    %-6s  make %-9s  %2d min %02d s' $result "$target" $((took / 60)) $((took % 60)))$'\n'
done

printf '\n==> Summary, after %d min %02d s\n%s' $((SECONDS / 60)) $((SECONDS % 60)) "$summary"
echo "$(($# - failed)) passed, $failed failed"
[ $failed = 0 ]
