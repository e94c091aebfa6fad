namespace Quorate.Bench;

/// <summary>What a load measured.</summary>
/// <param name="Latencies">In milliseconds, sorted.</param>
/// <param name="Cpu">Of all members.</param>
/// <param name="OwnMiB">Memory of the first member at the end; the faster server has done more work by then.</param>
/// <param name="Errors">Calls without an answer.</param>
public sealed record Sample(TimeSpan Time, double[] Latencies, TimeSpan Cpu, double OwnMiB, int Errors)
{
    public double Percentile(double share) => Latencies.Length == 0 ? double.NaN
        : Latencies[(int)((Latencies.Length - 1) * share)];

    public Figure[] Figures =>
    [
        new("calls/s", Latencies.Length / Time.TotalSeconds), new("p50 ms", Percentile(0.5)), new("p99 ms", Percentile(0.99)),
        new("CPU us/call", Cpu.TotalMicroseconds / Latencies.Length), new("own MiB", OwnMiB), .. Errors > 0
            ? (Figure[])[new("errors", Errors)] : [],
    ];
}
