namespace Quorate.Simulation.Reporting;

/// <summary>What happened in a run, for a picture of it.</summary>
public sealed class Timeline
{
    private readonly Dictionary<int, string> _states = [];

    public List<Mark> Marks { get; } = [];

    public List<Change> Changes { get; } = [];

    public List<Arc> Messages { get; } = [];

    /// <summary>A machine is this now: down, follower, candidate or leader.</summary>
    public void Is(TimeSpan time, int machine, string state, ulong term)
    {
        string whole = $"{state} {term}";
        if (_states.GetValueOrDefault(machine) != whole)
        {
            _states[machine] = whole;
            Changes.Add(new Change(time, machine, state, term));
        }
    }

    /// <summary>Something that happened at a moment; to the whole cluster if the machine is -1.</summary>
    public sealed record Mark(TimeSpan Time, int Machine, string Text, string Sign);

    /// <summary>From now on a machine is something else.</summary>
    public sealed record Change(TimeSpan Time, int Machine, string State, ulong Term);

    /// <summary>A message on its way; lost if it has no arrival.</summary>
    public sealed record Arc(TimeSpan Sent, int From, TimeSpan? Arrives, int To, string Text);
}
