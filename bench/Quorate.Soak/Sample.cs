namespace Quorate.Soak;

/// <summary>
/// What was seen at one moment; requests, their 99th percentile in milliseconds and errors since the moment before.
/// </summary>
/// <param name="Memory">For each member, MiB by name.</param>
internal sealed record Sample(double Minute, Dictionary<string, double>[] Memory, double DatabaseMiB, double InUseMiB,
    int Requests, double P99, int Errors, ulong Term)
{
    public const double MiB = 1024 * 1024;
    public const string Resident = "resident memory";
    public const string LiveHeap = "live heap";

    public const string Heading =
        "minute          resident MiB         live heap MiB  database MiB  in use MiB  requests  p99 ms  errors  term";

    public double Largest(string name) => Memory.Max(member => member.GetValueOrDefault(name));

    public override string ToString() => $"{Minute,6:0.0}  {OfEach(Resident),20}  {OfEach(LiveHeap),20}  {DatabaseMiB,12:0.0}  "
        + $"{InUseMiB,10:0.0}  {Requests,8}  {P99,6:0.0}  {Errors,6}  {Term,4}";

    private string OfEach(string name) =>
        string.Join(' ', Memory.Select(member => member.TryGetValue(name, out double value) ? $"{value,6:0.00}" : "-"));
}
