using Quorate.Replication.Membership;
using Quorate.Simulation.Reporting;
using Quorate.Simulation.Time;

namespace Quorate.Simulation.Network;

/// <summary>
/// Carries bytes between machines, late, twice, in another order, or not at all. Links are cut in one direction each.
/// </summary>
public sealed class SimulatedNetwork(Scheduler scheduler, Random random, Timeline? timeline)
{
    private readonly HashSet<(int From, int To)> _cuts = [];
    private readonly HashSet<int> _hung = [];
    private readonly Dictionary<int, SimulatedTransport> _endpoints = [];
    private readonly Dictionary<(int From, int To), TimeSpan> _lastArrival = [];
    private readonly Dictionary<(int From, int To), TimeSpan> _brokenUntil = [];
    private TimeSpan _lateUntil;

    public LinkFaults Faults { get; set; } = LinkFaults.None;

    public long Sent { get; private set; }

    public long Dropped { get; private set; }

    public long Duplicated { get; private set; }

    public long HeldUp { get; private set; }

    public long Garbage { get; private set; }

    public void Cut(int from, int to) => _cuts.Add((from, to));

    /// <summary>
    /// Nothing reaches or leaves a machine until all faults end, and who waits for its answer is not told that there will be
    /// none.
    /// </summary>
    public void Hang(int machine) => _hung.Add(machine);

    /// <summary>What asks a member to stand for election at once does not arrive.</summary>
    public bool LosesHandovers { get; set; }

    /// <summary>Until this time, a web server answers at each address at which no member runs.</summary>
    public TimeSpan StrangersAnswerUntil { get; set; }

    public bool HasStranger(int machine) => scheduler.Now < StrangersAnswerUntil && !_endpoints.ContainsKey(machine);

    public bool IsHung(int machine) => _hung.Contains(machine);

    public void HealAll() => _cuts.Clear();

    /// <summary>All is well from now on; what was held up does not arrive any more.</summary>
    public void EndFaults()
    {
        Faults = LinkFaults.None;
        HealAll();
        _hung.Clear();
        LosesHandovers = false;
        StrangersAnswerUntil = TimeSpan.Zero;
        _brokenUntil.Clear();
        _lateUntil = scheduler.Now;
    }

    public bool IsCut(int from, int to) => _cuts.Contains((from, to)) || IsHung(from) || IsHung(to);

    internal void Attach(int machine, SimulatedTransport transport) => _endpoints[machine] = transport;

    internal void Detach(int machine) => _endpoints.Remove(machine);

    /// <summary>
    /// The transport that serves at a machine now, as seen from another one; null if it is down or cannot be reached both ways.
    /// </summary>
    internal SimulatedTransport? Reach(int from, int to) =>
        IsCut(from, to) || IsCut(to, from) ? null : _endpoints.GetValueOrDefault(to);

    /// <param name="history">That of the sender.</param>
    /// <param name="mayDouble">
    /// False for a proposal: it is a request of its own each time, which no connection brings twice.
    /// </param>
    internal void Send(int from, int to, byte[] message, History? history, bool mayDouble)
    {
        Sent++;
        if (IsCut(from, to) || IsBroken(from, to) || random.NextDouble() < Faults.Drop)
        {
            Dropped++;
            Draw(from, to, message, null);
            return;
        }

        if (random.NextDouble() < Faults.Garbage)
        {
            Break(from, to, message);
            return;
        }

        Carry(from, to, message, history);
        if (mayDouble && random.NextDouble() < Faults.Duplicate)
        {
            Duplicated++;
            Carry(from, to, message, history);
        }
    }

    /// <summary>Something that takes the time of a message, once; false is told where it does not arrive.</summary>
    internal void Deliver(int from, int to, int bytes, Action<SimulatedTransport?> arrive)
    {
        bool lost = IsCut(from, to) || random.NextDouble() < Faults.Drop;
        TimeSpan delay = Delay() + TimeSpan.FromMilliseconds(bytes / 10_000.0);
        scheduler.After(delay, () => arrive(lost || IsCut(from, to) ? null : _endpoints.GetValueOrDefault(to)));
    }

    /// <summary>
    /// Bytes that changed on their way are noticed by the checksums of the network, and the connection ends; whatever a codec is
    /// given, it reads or refuses it.
    /// </summary>
    private void Break(int from, int to, byte[] message)
    {
        Garbage++;
        byte[] garbage = [.. message];
        for (int i = random.Next(1, 5); i > 0 && garbage.Length > 0; i--)
        {
            garbage[random.Next(garbage.Length)] = (byte)random.Next(256);
        }

        try
        {
            RaftWire.DecodeMessage(garbage);
        }
        catch (FormatException)
        {
            // As it should be.
        }

        _brokenUntil[(from, to)] = scheduler.Now + TimeSpan.FromMilliseconds(random.Next(1, 200));
        Draw(from, to, message, null);
    }

    private bool IsBroken(int from, int to) => _brokenUntil.TryGetValue((from, to), out TimeSpan until) && until > scheduler.Now;

    private void Draw(int from, int to, byte[] message, TimeSpan? arrives)
    {
        if (timeline is not null)
        {
            Message sent = RaftWire.DecodeMessage(message);
            timeline.Messages.Add(new Timeline.Arc(scheduler.Now, from, arrives, to,
                $"{sent.Type} term {sent.Term} index {sent.Index}{(sent.Entries.Count > 0 ? $" with {sent.Entries.Count} entries" : "")}{(sent.Reject ? " refused" : "")}"));
        }
    }

    /// <summary>Brings something a second time in some cases, after a delay.</summary>
    internal void DeliverAgain(int from, int to, Action<SimulatedTransport?> arrive)
    {
        if (random.NextDouble() < 0.1 + (2 * Faults.Duplicate))
        {
            Duplicated++;
            scheduler.After(TimeSpan.FromSeconds(2 * random.NextDouble()), () => Deliver(from, to, 0, arrive));
        }
    }

    private void Carry(int from, int to, byte[] message, History? history)
    {
        TimeSpan at = scheduler.Now + Delay(), sent = scheduler.Now;
        bool isHeldUp = random.NextDouble() < Faults.HoldUp;
        if (isHeldUp)
        {
            HeldUp++;
            at += Faults.LongDelay * random.NextDouble();
        }
        else if (random.Next(4) > 0)
        {
            // Mostly in order, as a stream keeps it.
            at = _lastArrival.TryGetValue((from, to), out TimeSpan last) && last > at ? last : at;
            _lastArrival[(from, to)] = at;
        }

        Draw(from, to, message, at);
        scheduler.At(at, () =>
        {
            bool isForgotten = isHeldUp && sent < _lateUntil;
            if (!IsCut(from, to) && !isForgotten && _endpoints.TryGetValue(to, out SimulatedTransport? transport))
            {
                transport.Receive(from, RaftWire.DecodeMessage(message), history);
            }
            else
            {
                Dropped++;
            }
        });
    }

    private TimeSpan Delay() => Faults.MinDelay + ((Faults.MaxDelay - Faults.MinDelay) * random.NextDouble());
}
