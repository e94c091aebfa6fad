namespace Quorate.Simulation.Histories;

/// <summary>
/// Searches for a linearization of the operations on one key, by backtracking. Calls and responses form a list in time order. The
/// search picks a call that can take effect next, and removes that call and its response from the list. If no call before the
/// first remaining response can take effect, the search undoes its last choice.
/// </summary>
internal sealed class LinearizationSearch
{
    private readonly Node _head = new(null, -1);
    private readonly HashSet<Position> _seen = [];
    private readonly ulong[] _taken;

    /// <summary>Maps the index of an operation to the index of an operation that must be linearized before it.</summary>
    private readonly Dictionary<int, int> _predecessors = [];

    private int _answersLeft;

    public LinearizationSearch(IReadOnlyList<KeyStep> steps)
    {
        _taken = new ulong[(steps.Count / 64) + 1];
        var events = new List<(TimeSpan Time, bool IsAnswer, Node Node)>();
        for (int i = 0; i < steps.Count; i++)
        {
            var call = new Node(steps[i], i);
            events.Add((steps[i].Begun, false, call));
            if (!steps[i].MayBeLeftOut)
            {
                call.Answer = new Node(null, i);
                events.Add((steps[i].Ended, true, call.Answer));
                _answersLeft++;
            }
        }

        // Fix the order of some steps in advance, or the search would try every order and subset of the writes that got no
        // response. Puts are ordered by revision, and deletions without a response by start time. No valid order is missed,
        // because an earlier deletion can take effect whenever a later deletion can.
        IEnumerable<int> numbers = Enumerable.Range(0, steps.Count);
        Chain([.. numbers.Where(i => steps[i].Revision > 0).OrderBy(i => steps[i].Revision)]);
        Chain([.. numbers.Where(i => steps[i].Kind == StepKind.DeleteAnything).OrderBy(i => steps[i].Begun)]);

        // A call that starts at the instant of another call's response counts as concurrent with that call.
        Node last = _head;
        foreach ((_, _, Node node) in events.OrderBy(each => each.Time).ThenBy(each => each.IsAnswer))
        {
            (last.Next, node.Previous) = (node, last);
            last = node;
        }
    }

    public bool Succeeds()
    {
        var choices = new Stack<(Node Call, KeyStep? Before)>();
        KeyStep? state = null;
        Node? next = _head.Next;
        while (_answersLeft > 0)
        {
            if (next?.Step is { } step)
            {
                if (IsInTurn(next.Number) && step.TryApply(state, out KeyStep? after) && IsNew(next.Number, after))
                {
                    choices.Push((next, state));
                    state = after;
                    Take(next);
                    next = _head.Next;
                }
                else
                {
                    next = next.Next;
                }
            }
            else
            {
                if (!choices.TryPop(out (Node Call, KeyStep? Before) wrong))
                {
                    return false;
                }

                PutBack(wrong.Call);
                state = wrong.Before;
                next = wrong.Call.Next;
            }
        }

        return true;
    }

    private void Chain(int[] numbers)
    {
        foreach ((int before, int after) in numbers.Zip(numbers.Skip(1)))
        {
            _predecessors[after] = before;
        }
    }

    private bool IsInTurn(int number) =>
        !_predecessors.TryGetValue(number, out int before) || (_taken[before / 64] & (1UL << (before % 64))) != 0;

    private bool IsNew(int number, KeyStep? state)
    {
        Flip(number);
        bool isNew = _seen.Add(new Position([.. _taken], state));
        Flip(number);
        return isNew;
    }

    private void Take(Node call)
    {
        Flip(call.Number);
        call.Unlink();
        if (call.Answer is { } answer)
        {
            answer.Unlink();
            _answersLeft--;
        }
    }

    private void PutBack(Node call)
    {
        Flip(call.Number);
        if (call.Answer is { } answer)
        {
            answer.Relink();
            _answersLeft++;
        }

        call.Relink();
    }

    private void Flip(int number) => _taken[number / 64] ^= 1UL << (number % 64);

    private sealed class Node(KeyStep? step, int number)
    {
        /// <summary>The operation, if this list node stands for its invocation. Null if the node stands for a response.</summary>
        public KeyStep? Step => step;

        public int Number => number;

        public Node? Answer { get; set; }

        public Node? Next { get; set; }

        public Node? Previous { get; set; }

        public void Unlink()
        {
            Previous!.Next = Next;
            if (Next is not null)
            {
                Next.Previous = Previous;
            }
        }

        public void Relink()
        {
            Previous!.Next = this;
            if (Next is not null)
            {
                Next.Previous = this;
            }
        }
    }

    /// <summary>
    /// The set of operations that are linearized so far, and the resulting state of the key. The search skips any such
    /// combination that it has already tried.
    /// </summary>
    private sealed record Position(ulong[] Taken, KeyStep? State)
    {
        public bool Equals(Position? other) =>
            other is not null && ReferenceEquals(State, other.State) && Taken.AsSpan().SequenceEqual(other.Taken);

        public override int GetHashCode()
        {
            var hash = default(HashCode);
            foreach (ulong word in Taken)
            {
                hash.Add(word);
            }

            hash.Add(State?.Revision ?? 0);
            return hash.ToHashCode();
        }
    }
}
