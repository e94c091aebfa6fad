using System.Diagnostics;

namespace Quorate.Fuzzing.Engine;

/// <summary>
/// Feeds mutated inputs to one parser. An input that produces a new result or error message is kept for further mutation. The
/// fuzzer reports a bug if the parser throws an unexpected exception, allocates too much memory, or hangs.
/// </summary>
internal sealed class Fuzzer : IDisposable
{
    private const long AllowedBytes = 64L << 20;
    private const int MaxPool = 4000;
    private const int MaxFindings = 20;

    private static readonly TimeSpan s_longest = TimeSpan.FromSeconds(60);

    private readonly Target _target;
    private readonly Random _random;
    private readonly Mutator _mutator;
    private readonly List<byte[]> _pool = [];
    private readonly HashSet<string> _outcomes = [];
    private readonly Dictionary<string, byte[]> _findings = [];
    private readonly Timer _watch;
    private byte[] _current = [];
    private long _since = Stopwatch.GetTimestamp();

    public Fuzzer(Target target, int seed)
    {
        _target = target;
        _random = new Random(seed);
        _mutator = new Mutator(_random, target.Words);
        _watch = new Timer(_ => Watch(), null, s_longest / 4, s_longest / 4);
    }

    public long Count { get; private set; }

    public int Outcomes => _outcomes.Count;

    public IReadOnlyDictionary<string, byte[]> Findings => _findings;

    /// <summary>The generated inputs for which the parser produced a result or error message not seen before.</summary>
    public List<byte[]> New { get; } = [];

    public void Run(long inputs, TimeSpan time)
    {
        foreach (byte[] sample in _target.Samples().Concat(Corpus.Read(_target.Name)))
        {
            Try(sample, isNew: false);
            _pool.Add(sample);
        }

        long start = Stopwatch.GetTimestamp();
        while (Count < inputs && _findings.Count < MaxFindings && ((Count & 0xff) != 0 || Stopwatch.GetElapsedTime(start) < time))
        {
            byte[] input = _mutator.Change(Pick(), Pick());
            if (_random.Next(4) > 0)
            {
                _target.Repair(input);
            }

            Try(input, isNew: true);
        }
    }

    public void Dispose() => _watch.Dispose();

    private byte[] Pick() => _pool[_random.Next(_pool.Count)];

    private void Try(byte[] input, bool isNew)
    {
        Count++;
        Volatile.Write(ref _current, input);
        Volatile.Write(ref _since, Stopwatch.GetTimestamp());
        long before = GC.GetAllocatedBytesForCurrentThread();
        string outcome;
        try
        {
            outcome = _target.Run(input);
        }
        catch (Exception error)
        {
            string where = error.StackTrace?.Split('\n').FirstOrDefault(line =>
                line.Contains("Quorate", StringComparison.Ordinal)) ?? "";
            _findings.TryAdd($"{error.GetType().Name}: {Normalize(error.Message)}{where}", input);
            return;
        }

        long allocated = GC.GetAllocatedBytesForCurrentThread() - before;
        if (allocated > AllowedBytes)
        {
            _findings.TryAdd($"{allocated >> 20} MiB of memory for {input.Length} bytes", input);
        }
        else if (_outcomes.Add(Normalize(outcome)) && isNew && _pool.Count < MaxPool)
        {
            _pool.Add(input);
            New.Add(input);
        }
    }

    private void Watch()
    {
        if (Stopwatch.GetElapsedTime(Volatile.Read(ref _since)) > s_longest)
        {
            Console.WriteLine($"FINDING {_target.Name}: this input takes for ever: {Convert.ToBase64String(_current)}");
            Environment.Exit(1);
        }
    }

    /// <summary>
    /// Makes similar error messages compare equal: replaces numbers by 0 and drops everything from the first parenthesis on.
    /// </summary>
    private static string Normalize(string message)
    {
        Span<char> shape = stackalloc char[Math.Min(message.Length, 160)];
        int length = 0;
        bool inNumber = false;
        foreach (char next in message)
        {
            if (next == '(' || length == shape.Length)
            {
                break;
            }

            bool isNumber = char.IsAsciiDigit(next) || (inNumber && char.IsAsciiHexDigit(next));
            if (!isNumber || !inNumber)
            {
                shape[length++] = isNumber ? '0' : next;
            }

            inNumber = isNumber;
        }

        return new string(shape[..length]);
    }
}
