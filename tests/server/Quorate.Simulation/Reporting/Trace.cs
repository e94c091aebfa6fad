using Quorate.Simulation.Time;

namespace Quorate.Simulation.Reporting;

/// <summary>Writes one line per event, and computes a hash of all lines to compare two runs of a seed.</summary>
internal sealed class Trace(Scheduler scheduler, TextWriter? output, Timeline? timeline)
{
    private const int Kept = 60;
    private readonly Queue<string> _last = new();

    /// <summary>Whether the trace is printed. It then includes the members' log messages.</summary>
    public bool IsWritten => output is not null;

    /// <summary>Collects the events for an SVG timeline of the run; null if none was requested.</summary>
    public Timeline? Timeline => timeline;

    public ulong Hash { get; private set; } = 14695981039346656037;

    /// <summary>The most recent lines of the trace.</summary>
    public IReadOnlyCollection<string> Last => _last;

    public void Write(int machine, string line)
    {
        // Indent the machine number, so that each machine has its own column in the trace.
        string text =
            $"{scheduler.Now.TotalSeconds,9:f4} {(machine < 0 ? "" : new string(' ', 2 * machine) + machine),-16} {line}";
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

    /// <summary>Writes a trace line, and also marks the event in the SVG timeline of the run.</summary>
    public void Mark(int machine, string line, string sign = "")
    {
        Write(machine, line);
        timeline?.Marks.Add(new Timeline.Mark(scheduler.Now, machine, line, sign));
    }
}
