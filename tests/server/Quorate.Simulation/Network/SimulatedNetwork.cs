using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Simulation.Reporting;
using Quorate.Simulation.Time;

namespace Quorate.Simulation.Network;

/// <summary>
/// Carries messages between machines, and can delay, duplicate, reorder or drop them. Each direction of a link can be cut
/// separately.
/// </summary>
internal sealed class SimulatedNetwork(Scheduler scheduler, Random random, Timeline? timeline)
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

    public void CutBothWays(int one, int other) => _cuts.UnionWith([(one, other), (other, one)]);

    /// <summary>
    /// Drops all traffic to and from a machine until all faults end. Callers get no error and have to time out.
    /// </summary>
    public void Hang(int machine) => _hung.Add(machine);

    /// <summary>If true, the TimeoutNow messages of leadership transfers are dropped.</summary>
    public bool LosesHandovers { get; set; }

    /// <summary>The machine whose messages are dropped if they carry entries; null for none.</summary>
    public int? LosesEntriesOf { get; set; }

    /// <summary>Until this time, an unrelated web server responds at every peer address where no member is running.</summary>
    public TimeSpan StrangersAnswerUntil { get; set; }

    public bool HasStranger(int machine) => scheduler.Now < StrangersAnswerUntil && !_endpoints.ContainsKey(machine);

    public bool IsHung(int machine) => _hung.Contains(machine);

    public void HealAll() => _cuts.Clear();

    /// <summary>Ends all network faults, and drops the messages that are still held up by a long delay.</summary>
    public void EndFaults()
    {
        Faults = LinkFaults.None;
        HealAll();
        _hung.Clear();
        LosesHandovers = false;
        LosesEntriesOf = null;
        StrangersAnswerUntil = TimeSpan.Zero;
        _brokenUntil.Clear();
        _lateUntil = scheduler.Now;
    }

    public bool IsCut(int from, int to) => _cuts.Contains((from, to)) || IsHung(from) || IsHung(to);

    internal void Attach(int machine, SimulatedTransport transport) => _endpoints[machine] = transport;

    /// <summary>
    /// Closes a machine's connections when its process exits. Most peers soon notice the closed connection, which they would not
    /// after a power loss.
    /// </summary>
    internal void Detach(int machine)
    {
        if (_endpoints.Remove(machine))
        {
            foreach (int other in _endpoints.Keys.Order().Where(other => !IsCut(machine, other) && random.Next(5) > 0))
            {
                ReportStopped(machine, other);
            }
        }
    }

    /// <summary>
    /// Resets some connections and refuses new ones, as a firewall does. Running members then appear to their peers to have
    /// stopped.
    /// </summary>
    public void ResetSome(Random choice)
    {
        double share = choice.NextDouble();
        foreach (int machine in _endpoints.Keys.Order())
        {
            foreach (int other in _endpoints.Keys.Order().Where(other => other != machine && choice.NextDouble() < share))
            {
                ReportStopped(machine, other);
            }
        }
    }

    /// <summary>
    /// Returns the transport of the target machine; null if it is down or if either direction of the link is cut.
    /// </summary>
    internal SimulatedTransport? Reach(int from, int to) =>
        IsCut(from, to) || IsCut(to, from) ? null : _endpoints.GetValueOrDefault(to);

    /// <param name="lineage">
    /// Identifies the incarnation of the cluster that the sender's data comes from. Creating or restoring a cluster, or
    /// recovering it from quorum loss, starts a new incarnation.
    /// </param>
    /// <param name="mayDouble">
    /// Whether the message may be duplicated. False for a proposal, which a real connection never delivers twice.
    /// </param>
    internal void Send(int from, int to, byte[] message, Lineage? lineage, bool mayDouble)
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

        Carry(from, to, message, lineage);
        if (mayDouble && random.NextDouble() < Faults.Duplicate)
        {
            Duplicated++;
            Carry(from, to, message, lineage);
        }
    }

    /// <summary>
    /// Simulates the transfer of a message, then calls the callback once. Its argument is the receiver's transport, or null if
    /// the message was lost.
    /// </summary>
    internal void Deliver(int from, int to, int bytes, Action<SimulatedTransport?> arrive)
    {
        bool lost = IsCut(from, to) || random.NextDouble() < Faults.Drop;
        TimeSpan delay = Delay() + TimeSpan.FromMilliseconds(bytes / 10_000.0);
        scheduler.After(delay, () => arrive(lost || IsCut(from, to) ? null : _endpoints.GetValueOrDefault(to)));
    }

    /// <summary>
    /// Corrupts a message. As in a real network, checksums detect this and the connection breaks. The corrupt bytes are also
    /// passed to the decoder, which must either decode them or throw FormatException.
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
            // The decoder is allowed to reject a corrupt message with this exception.
        }

        _brokenUntil[(from, to)] = scheduler.Now + TimeSpan.FromMilliseconds(random.Next(1, 200));
        Draw(from, to, message, null);
    }

    /// <summary>Resets a connection, so that the observer takes the machine for stopped.</summary>
    internal void ReportStopped(int machine, int observer) =>
        scheduler.After(Faults.MaxDelay + Delay(), () => _endpoints.GetValueOrDefault(observer)?.ReportStopped(machine));

    private bool IsBroken(int from, int to) => _brokenUntil.TryGetValue((from, to), out TimeSpan until) && until > scheduler.Now;

    private void Draw(int from, int to, byte[] message, TimeSpan? arrives)
    {
        if (timeline is not null)
        {
            Message sent = RaftWire.DecodeMessage(message);
            timeline.Messages.Add(new Timeline.Arc(scheduler.Now, from, arrives, to,
                $"{sent.Type} term {sent.Term} index {sent.Index}"
                + $"{(sent.Entries.Count > 0 ? $" with {sent.Entries.Count} entries" : "")}{(sent.Reject ? " refused" : "")}"));
        }
    }

    /// <summary>Sometimes delivers a message a second time, after a delay.</summary>
    internal void DeliverAgain(int from, int to, Action<SimulatedTransport?> arrive)
    {
        if (random.NextDouble() < 0.1 + (2 * Faults.Duplicate))
        {
            Duplicated++;
            scheduler.After(TimeSpan.FromSeconds(2 * random.NextDouble()), () => Deliver(from, to, 0, arrive));
        }
    }

    private void Carry(int from, int to, byte[] message, Lineage? lineage)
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
            // Most messages keep their order, as on a TCP stream.
            at = _lastArrival.TryGetValue((from, to), out TimeSpan last) && last > at ? last : at;
            _lastArrival[(from, to)] = at;
        }

        Draw(from, to, message, at);
        scheduler.At(at, () =>
        {
            bool isForgotten = isHeldUp && sent < _lateUntil;
            if (!IsCut(from, to) && !isForgotten && _endpoints.TryGetValue(to, out SimulatedTransport? transport))
            {
                transport.Receive(from, RaftWire.DecodeMessage(message), lineage);
            }
            else
            {
                Dropped++;
            }
        });
    }

    private TimeSpan Delay() => Faults.MinDelay + ((Faults.MaxDelay - Faults.MinDelay) * random.NextDouble());
}
