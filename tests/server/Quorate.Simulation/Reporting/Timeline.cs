namespace Quorate.Simulation.Reporting;

/// <summary>Records what happens during a simulation, so that <see cref="TimelinePicture"/> can draw it.</summary>
internal sealed class Timeline
{
    private readonly Dictionary<int, string> _states = [];

    public List<Mark> Marks { get; } = [];

    public List<Change> Changes { get; } = [];

    public List<Arc> Messages { get; } = [];

    /// <summary>Records the state of a machine: down, follower, candidate or leader.</summary>
    public void Is(TimeSpan time, int machine, string state, ulong term)
    {
        string whole = $"{state} {term}";
        if (_states.GetValueOrDefault(machine) != whole)
        {
            _states[machine] = whole;
            Changes.Add(new Change(time, machine, state, term));
        }
    }

    /// <summary>Something that happened on one machine, or in the whole cluster if <c>Machine</c> is -1.</summary>
    public sealed record Mark(TimeSpan Time, int Machine, string Text, string Sign);

    /// <summary>A change of a machine's role or term.</summary>
    public sealed record Change(TimeSpan Time, int Machine, string State, ulong Term);

    /// <summary>A message between two machines. It has no arrival time if it was lost.</summary>
    public sealed record Arc(TimeSpan Sent, int From, TimeSpan? Arrives, int To, string Text);
}
