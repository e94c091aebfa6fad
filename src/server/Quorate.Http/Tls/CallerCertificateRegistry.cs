using System.Net;
using System.Security.Cryptography.X509Certificates;
using Quorate.Http.Callers;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>
/// Records the certificates with which callers are connected to one port of a member that has a cluster secret or external
/// CAs. TLS checks a certificate only in the handshake, and connections can last for months. This record shows who still depends
/// on a CA, and allows those connections to be closed when the CA is retired.
/// </summary>
/// <param name="memory">How long a caller is remembered after its last connection from an address has closed.</param>
internal sealed class CallerCertificateRegistry(TimeSpan memory, TimeProvider time)
{
    private const int MaxRemembered = 1024;

    /// <summary>
    /// The longest time for which a caller with an expiring certificate is remembered after it has disconnected. It is more than
    /// a day, so that a daily job stays listed between its runs.
    /// </summary>
    private static readonly TimeSpan s_expiryMemory = TimeSpan.FromHours(25);

    private readonly Lock _lock = new();
    private readonly HashSet<Entry> _open = [];
    private readonly Dictionary<string, (Caller Caller, PresentedChain Chain, long Timestamp)> _closed = [];
    private readonly Dictionary<string, (Caller Caller, long Timestamp)> _expiring = [];

    /// <summary>The refused callers whose certificates are short-lived or from an external CA.</summary>
    public LapsedCallerTable Lapsed { get; } = new(time);

    /// <summary>Registers a connection until the result is disposed.</summary>
    /// <param name="close">Closes the connection. It is called once if those certificates are no longer trusted.</param>
    /// <param name="verified">Gets the caller's new standing when the CAs change; null for a dialed connection.</param>
    /// <param name="demandRenewal">Ends the connection soon unless it is renewed; null if it does not expire.</param>
    public IDisposable Add(Caller caller, PresentedChain chain, Action close, VerifiedCaller? verified = null,
        Action? demandRenewal = null)
    {
        var entry = new Entry(this, caller, chain, close, verified, demandRenewal);
        Lapsed.Remove(caller);
        lock (_lock)
        {
            _open.Add(entry);
            if (caller.MayNeedPreviousCa)
            {
                _closed.Remove($"{caller}");
                _expiring.Remove($"{caller}");
            }
        }

        return entry;
    }

    /// <summary>
    /// Registers a connection that this member has opened to a peer that does not hold the cluster secret. If such connections
    /// were not closed too, they would keep that peer in the cluster after its CA was retired. For a peer that holds the secret,
    /// it registers nothing and returns null.
    /// </summary>
    public IDisposable? AddDialed(IReadOnlyList<X509Certificate2> sent, Stream connection) => Identity.IsOfHolder(sent[0]) ? null
        : Add(Caller.Of(sent[0], null) with { IsDialed = true }, new PresentedChain(sent), connection.Dispose);

    /// <summary>
    /// Returns the connected and the recently disconnected callers that could make no calls if the cluster secret had fewer CAs
    /// of its own. It leaves out holders of the secret, which issue their own certificates, and connections that this member has
    /// opened.
    /// </summary>
    /// <inheritdoc cref="CloseUntrusted" path="/param"/>
    public IReadOnlyList<Caller> ListCutOffBy(CallerAuthorities authorities, bool admitsExternal)
    {
        (Caller Caller, PresentedChain Chain)[] known;
        lock (_lock)
        {
            ForgetClosed();
            known = [.. _open.Select(each => (each.Caller, each.Chain)),
                .. _closed.Values.Select(each => (each.Caller, each.Chain))];
        }

        return [.. known.Where(each => each.Caller.MayNeedPreviousCa
            && each.Chain.StandingWith(authorities)?.IsServed(admitsExternal) != true).Select(each => each.Caller)];
    }

    /// <summary>
    /// Remembers a refused caller, so that it can be listed as expired. This is done only if its certificate has expired and
    /// would have been accepted at its last valid moment, because an untrusted certificate can claim any name.
    /// </summary>
    public void AddRefused(IReadOnlyList<X509Certificate2> sent, EndPoint? source, CallerAuthorities authorities)
    {
        DateTime end = sent[0].NotAfter.ToUniversalTime();
        if (end >= time.GetUtcNow().UtcDateTime || authorities.Verify(sent, end, out _) is not { } standing)
        {
            return;
        }

        var caller = Caller.Of(sent[0], source, standing);
        if (caller.IsShortLived || caller.IsExternal)
        {
            Lapsed.Add(caller);
            return;
        }

        lock (_lock)
        {
            RememberIfExpiring(caller);
        }
    }

    /// <summary>
    /// Returns the callers whose certificates expire soon or have expired: those that are connected, and those that were
    /// connected or refused recently, at most 25 hours ago. It leaves out holders of the secret, callers of external CAs,
    /// and those with short-lived certificates, which are meant to expire.
    /// </summary>
    public IReadOnlyList<Caller> ListExpiring()
    {
        lock (_lock)
        {
            // Forget a caller if the same owner is now connected from the same address with a renewed certificate. Add cannot do
            // that alone, because the new connection may have been opened before the old one closed.
            ILookup<bool, Caller> byIsExpiring = _open.Select(each => each.Caller).ToLookup(IsExpiring);
            HashSet<(string, IPAddress?)> renewed = _expiring.Count == 0 ? []
                : [.. byIsExpiring[false].Where(each => each.IsListed).Select(each => (each.Owner, each.Address))];
            foreach ((string key, (Caller caller, long timestamp)) in _expiring)
            {
                // A caller is remembered only as long as its certificate's warning period lasts, or as long as any disconnected
                // caller ("memory") if that is longer.
                TimeSpan age = time.GetElapsedTime(timestamp);
                if (age > s_expiryMemory || (age > memory && age > caller.Expiry.End - caller.Expiry.Warning)
                    || renewed.Contains((caller.Owner, caller.Address)))
                {
                    _expiring.Remove(key);
                }
            }

            return [.. byIsExpiring[true], .. _expiring.Values.Select(each => each.Caller)];
        }
    }

    /// <summary>
    /// Closes the connections whose certificates these CAs would not have accepted. Each certificate is checked as of the time of
    /// its handshake, so a connection is not closed merely because its certificate has expired since.
    /// </summary>
    /// <param name="admitsExternal">Whether callers that only an external CA vouches for may make calls at present.</param>
    /// <returns>The callers of the closed connections.</returns>
    public IReadOnlyList<Caller> CloseUntrusted(CallerAuthorities authorities, bool admitsExternal = true)
    {
        Entry[] entries;
        lock (_lock)
        {
            ForgetClosed();
            entries = [.. _open];
        }

        DateTime now = time.GetUtcNow().UtcDateTime;
        Entry[] untrusted = Array.FindAll(entries, each => !each.MayStay(authorities, admitsExternal, now));
        lock (_lock)
        {
            _open.ExceptWith(untrusted);
        }

        Array.ForEach(untrusted, each => each.Close());
        return [.. untrusted.Select(each => each.Caller)];
    }

    private bool IsExpiring(Caller caller) =>
        caller is { IsListed: true, IsShortLived: false } && time.GetUtcNow() > caller.Expiry.Warning;

    private void ForgetClosed()
    {
        foreach ((string key, _) in _closed.Where(each => time.GetElapsedTime(each.Value.Timestamp) > memory))
        {
            _closed.Remove(key);
        }
    }

    private void RememberIfExpiring(Caller caller)
    {
        if (IsExpiring(caller) && _expiring.Count < MaxRemembered)
        {
            _expiring[$"{caller}"] = (caller, time.GetTimestamp());
        }
    }

    private void Remove(Entry entry)
    {
        Caller caller = entry.Caller;
        lock (_lock)
        {
            RememberIfExpiring(caller);
            if (_open.Remove(entry) && caller.MayNeedPreviousCa && _closed.Count < MaxRemembered)
            {
                _closed[$"{caller}"] = (caller, entry.Chain, time.GetTimestamp());
            }
        }
    }

    /// <param name="Issuer">The subject of the CA.</param>
    public sealed record Caller(string Owner, IPAddress? Address, string Issuer, CertificateExpiry Expiry, bool HoldsSecret)
    {
        public bool IsDialed { get; init; }

        /// <summary>Whether an external CA vouches for the caller, so that its issuer renews the certificate.</summary>
        public bool IsExternal { get; init; }

        /// <summary>Whether no other CA does, so that no rotation concerns the caller.</summary>
        public bool IsOnlyExternal { get; init; }

        /// <summary>Whether the connection ends when the certificate expires.</summary>
        public bool IsShortLived { get; init; }

        public bool IsListed => !HoldsSecret && !IsDialed && !IsExternal;

        public bool MayNeedPreviousCa => !HoldsSecret && !IsDialed && !IsOnlyExternal;

        public static Caller Of(X509Certificate2 certificate, EndPoint? source) =>
            new(Identity.OwnerOf(certificate), (source as IPEndPoint)?.Address, certificate.Issuer,
                CallerLifetime.ExpiryOf(certificate), Identity.IsOfHolder(certificate));

        /// <summary>A holder of the secret renews its certificate in memory, and needs no reminder.</summary>
        public static Caller Of(X509Certificate2 certificate, EndPoint? source, CallerStanding standing) =>
            Of(certificate, source) with
            {
                IsExternal = standing.IsExternal,
                IsOnlyExternal = standing.IsOnlyExternal,
                IsShortLived = !standing.FollowsEtcd && CallerLifetime.IsShort(certificate)
                    && !(Identity.IsOfHolder(certificate) && ClusterSecret.IsNameOfCa(certificate.Issuer)),
            };

        public override string ToString() => Address is null ? Owner : $"{Owner} at {Address}";
    }

    private sealed class Entry(CallerCertificateRegistry registry, Caller caller, PresentedChain chain, Action close,
        VerifiedCaller? verified, Action? demandRenewal) : IDisposable
    {
        private readonly bool _beganAsOnlyExternal = verified is { Standing.IsOnlyExternal: true };
        private CallerAuthorities? _trusting;

        public Caller Caller { get; private set; } = caller;

        public PresentedChain Chain => chain;

        public bool MayStay(CallerAuthorities authorities, bool admitsExternal, DateTime now)
        {
            if (_trusting != authorities && !VerifyAgain(authorities, now))
            {
                return false;
            }

            _trusting = authorities;

            // Streams end with authentication only if they began under that rule. Older ones end with their connection.
            return _beganAsOnlyExternal || verified is null || verified.Standing.IsServed(admitsExternal);
        }

        public void Close() => close();

        public void Dispose() => registry.Remove(this);

        private bool VerifyAgain(CallerAuthorities authorities, DateTime now)
        {
            if (Caller.IsDialed)
            {
                return chain.IsServerOf(authorities.Trusted);
            }

            bool isTrusted = TryAdopt(chain.StandingWith(authorities));

            // Issuers drop their expired CAs as a routine, so a renewal makes up for that. It does not for an earlier withdrawal,
            // because the connection may be a thief's who shares an address with the caller that renews.
            if (demandRenewal is null || (!isTrusted && now <= verified!.Standing.CaEnd))
            {
                return isTrusted;
            }

            if (!isTrusted || now > Caller.Expiry.End.UtcDateTime)
            {
                demandRenewal();
            }

            return true;
        }

        /// <summary>A connection cannot change its name, because its running calls belong to the earlier one.</summary>
        private bool TryAdopt(CallerStanding? standing)
        {
            if (standing is null || (verified is not null && verified.Standing.Name != standing.Name))
            {
                return false;
            }

            Caller = Caller with { IsExternal = standing.IsExternal, IsOnlyExternal = standing.IsOnlyExternal };
            verified?.Standing = standing;
            return true;
        }
    }
}
