using Quorate.Simulation.Time;

namespace Quorate.Simulation.Reporting;

/// <summary>One line for each event, and a hash over all of them by which two runs of a seed are compared.</summary>
public sealed class Trace(Scheduler scheduler, TextWriter? output, Timeline? timeline)
{
    private const int Kept = 60;
    private readonly Queue<string> _last = new();

    /// <summary>The lines of the members' logs are wanted too.</summary>
    public bool IsWritten => output is not null;

    /// <summary>Takes what is to be drawn; null if nothing is.</summary>
    public Timeline? Timeline => timeline;

    public ulong Hash { get; private set; } = 14695981039346656037;

    /// <summary>The newest lines.</summary>
    public IReadOnlyCollection<string> Last => _last;

    public void Write(int machine, string line)
    {
        // A column for each machine, as on a strip chart.
        string text = $"{scheduler.Now.TotalSeconds,9:f4} {(machine < 0 ? "" : new string(' ', 2 * machine) + machine),-16} {line}";
        foreach (char letter in text)
        {
            Hash = (Hash ^ letter) * 1099511628211;
        }

        output?.WriteLine(text);
        _last.Enqueue(text);
        if (_last.Count > Kept)
        {
            _last.Dequeue();
        }
    }

    /// <summary>Writes a line that belongs into the picture too.</summary>
    public void Mark(int machine, string line, string sign = "")
    {
        Write(machine, line);
        timeline?.Marks.Add(new Timeline.Mark(scheduler.Now, machine, line, sign));
    }
}
