using System.Collections.Concurrent;
using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;

namespace Quorate.Client.Members;

/// <summary>
/// Finds out the state of all members of a client's cluster. It sends its requests both to the members' advertised client URLs
/// and to the client's endpoints, because either may be unreachable from here. It remembers the list of members, so it still
/// finds the cluster after the members at those endpoints were removed.
/// </summary>
internal sealed class ClusterObserver(ClusterConnection client) : IAsyncDisposable
{
    /// <summary>
    /// The minimum time between logins. Each login makes a member compute a password hash, so a member that keeps refusing the
    /// token must not cause many.
    /// </summary>
    private static readonly TimeSpan s_loginInterval = TimeSpan.FromSeconds(5);

    private readonly ConcurrentQueue<WaitingMember> _waiting = [];

    /// <summary>Its timeout is short, because a firewall often hides the plain URLs behind a load balancer.</summary>
    private readonly DirectMemberCalls _plain = new(client) { UsesPlainUrls = true, Timeout = TimeSpan.FromSeconds(2) };
    private MemberListResponse? _list;
    private long? _loggedInAt;

    public DirectMemberCalls Calls { get; } = new(client);

    /// <summary>Whether the client has a user, so that <c>LookAsync</c> can log in again when members refuse the token.</summary>
    public bool CanLogIn => client.Options.User is not null;

    /// <exception cref="EtcdException">No member answers, or the user may not ask.</exception>
    public async Task<ClusterObservation> LookAsync(CancellationToken cancellation)
    {
        _list ??= await ListMembersAsync(client, cancellation).ConfigureAwait(false);
        Calls.Urls.Learn(_list);
        string?[] urls = UrlsToAsk();
        _waiting.Clear();
        List<Answer> answers = await AskAllAsync(urls, cancellation).ConfigureAwait(false);

        // Choose the voter whose view is the most recent, or a learner if no voter responds. Those that know a leader come first.
        // A deposed leader may still claim to lead, so then the highest term decides, and within a term the leader is preferred.
        Answer source = answers.OrderBy(each => each.Status.IsLearner).ThenByDescending(each => each.Status.Leader != 0)
            .ThenByDescending(each => each.Status.Header.RaftTerm).ThenByDescending(each => each.Status.Leader == each.Id)
            .FirstOrDefault() ?? throw new EtcdException(StatusCode.Unavailable, "no member of the cluster responds");
        ContactListResponse[] strays = [.. answers.Select(each => each.Stray).OfType<ContactListResponse>()];
        Task<Answer[]> reads = Task.WhenAll(answers.OrderBy(each => each.Stray is not null).DistinctBy(each => each.Id)
            .Select(each => each == source ? Task.FromResult(each) : ReadAsync(each, cancellation)));
        bool isConfirmed = await ListAsync(source, cancellation).ConfigureAwait(false);

        // A member whose linearizable read failed counts as behind only if the same read succeeded at the chosen voter
        // (isConfirmed). If it failed there too, the whole cluster may be at fault.
        answers = [.. (await reads.ConfigureAwait(false)).Select(each => isConfirmed ? each : each with { IsBehind = false })];
        if (UrlsToAsk().Except(urls).ToArray() is { Length: > 0 } added)
        {
            answers.AddRange((await AskAsync(added, cancellation).ConfigureAwait(false)).Answers);
        }

        answers = [.. answers.DistinctBy(each => each.Id)];
        Dictionary<ulong, string?> callable = answers.ToDictionary(each => each.Id, each => each.Url);
        ulong[] covered = [.. callable.Keys, .. strays.Select(each => each.Header.MemberId),
            .. answers.SelectMany(each => each.Contacts).Concat(strays.SelectMany(each => each.Contacts))
                .Select(each => each.MemberId)];
        Answer[] plain =
            await AskPlainAsync(_list.Members.ExceptBy(covered, each => each.ID), cancellation).ConfigureAwait(false);
        answers.AddRange(plain);
        IEnumerable<string> alarms = ((string[])["NOSPACE", "CORRUPT"])
            .Where(alarm => source.Status.Errors.Any(text => text.Contains($"alarm:{alarm}", StringComparison.Ordinal)));

        // The linearizable read at the chosen voter, which confirms the leader, can also fail just because the cluster is slow.
        // The leader then still counts as confirmed if a majority of the voters names it.
        ulong named = source.Status.Leader;
        isConfirmed |= answers.Count(each => !each.Status.IsLearner && each.Status.Leader == named)
            >= Majority.Of(_list.Members.Count(each => !each.IsLearner));
        ulong leader = isConfirmed && _list.Members.Any(each => each.ID == named) ? named : 0;
        Contact[] heard = [.. strays.SelectMany(each => ContactsOf(each, leader))];
        var verdict = new ClusterVerdict([.. _list.Members.Select(each => Observe(each, answers, heard, leader, plain))],
            leader != 0, alarms);
        return new ClusterObservation(_list.Header.ClusterId, source.Report?.History ?? 0, verdict, callable)
        {
            Statuses = answers.ToDictionary(each => each.Id, each => each.Status),
        };
    }

    /// <summary>Returns the members as one of the client's endpoints knows them. It needs no quorum.</summary>
    public static async Task<MemberListResponse> ListMembersAsync(ClusterConnection client, CancellationToken cancellation)
    {
        MemberListResponse list = await client.CallAsync(new MemberListRequest(), static (calls, options, request) =>
            new Cluster.ClusterClient(calls).MemberListAsync(request, options), isRead: true, DirectMemberCalls.TimeoutOf(client),
            cancellation).ConfigureAwait(false);
        return list.Header is not null ? list : throw new EtcdException(StatusCode.FailedPrecondition,
            "this endpoint is a gRPC proxy, which does not list the members; give the client URLs of members");
    }

    public async ValueTask DisposeAsync()
    {
        await Calls.DisposeAsync().ConfigureAwait(false);
        await _plain.DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Returns what a member's report says about its connections, and an entry for the sender itself, which is evidently running.
    /// The report of a member that is cut off from the leader is ignored, unless no leader is confirmed (<c>leader</c> is 0).
    /// </summary>
    private static Contact[] ContactsOf(ContactListResponse report, ulong leader)
    {
        ulong sender = report.Header.MemberId;
        bool hasLeader = report.KnowsLeader
            && (sender == leader || report.Contacts.Any(each => each.MemberId == leader && each.IsConnected));
        return hasLeader || leader == 0
            ? [new Contact { MemberId = sender, IsConnected = true, Report = report }, .. report.Contacts] : [];
    }

    /// <param name="plain">
    /// The answers from plain URLs. They make the silence of other such URLs a fault, but prove nothing about a member that
    /// advertises the same one, such as localhost.
    /// </param>
    private MemberObservation Observe(Member member, List<Answer> answers, Contact[] heard, ulong leader, Answer[] plain)
    {
        Answer? own = answers.Find(each => each.Id == member.ID);
        StatusResponse? status = own?.Status;

        // Only members that follow the current leader count as witnesses, because one that is cut off would report healthy
        // members as unreachable. Without a confirmed leader, all count.
        Answer[] witnesses = [.. answers.Where(each => each.Status.Leader == leader || leader == 0)];
        Contact[] contacts =
            [.. witnesses.SelectMany(each => each.Contacts).Concat(heard).Where(contact => contact.MemberId == member.ID)];
        bool isConfirmed = witnesses.Any(each => (each.Id == leader || leader == 0)
            && each.Contacts.Any(contact => contact.MemberId == member.ID));
        MemberCondition condition = status switch
        {
            { Leader: 0 } when leader != 0 => MemberCondition.Isolated,
            not null when leader != 0 && status.Leader != leader && isConfirmed && !contacts.Any(each => each.IsConnected) =>
                MemberCondition.Isolated,
            not null => own!.IsBehind ? MemberCondition.Behind : MemberCondition.Running,
            _ when contacts.Any(contact => contact is { IsConnected: true, IsBehind: true }) => MemberCondition.Behind,
            _ when contacts.Any(contact => contact is { IsConnected: true, IsIsolated: true }) => MemberCondition.Isolated,
            _ when contacts.Any(contact => contact.IsConnected) => MemberCondition.Connected,
            _ when member.ClientURLs.Count == 0 => MemberCondition.Unstarted,
            _ when isConfirmed => MemberCondition.Down,
            _ => MemberCondition.Silent,
        };
        long? silence = status is not null ? 0
            : contacts.Where(contact => contact.SilenceMs >= 0).MinBy(contact => contact.SilenceMs)?.SilenceMs;
        bool isUnasked = plain.All(each => each != own && member.ClientURLs.Contains(each.Url!));
        return new MemberObservation(member.ID, member.Name, [.. member.PeerURLs], [.. member.ClientURLs], member.IsLearner,
            condition)
        {
            IsLeader = member.ID == leader,
            IsReplica = contacts.Any(contact => contact.Report is { StaysLearner: true }),
            WhyNotAsked = isUnasked ? Calls.Urls.ExplainRefusal(member.ClientURLs) : null,
            JoinUrls = client.Endpoints.Resolver.JoinUrlsOf(member.ClientURLs, member.PeerURLs),
            Waiting = _waiting.FirstOrDefault(host => host.PeerUrls.Intersect(member.PeerURLs).Any()),
            HasDiverged = own is { HasDiverged: true },
            LastContact = silence is { } milliseconds ? TimeSpan.FromMilliseconds(milliseconds) : null,
            AppliedIndex = status?.RaftAppliedIndex,
            Lag = answers.Max(each => Math.Max(each.Status.RaftIndex, each.Status.RaftAppliedIndex)) - status?.RaftAppliedIndex,
            DatabaseSize = status?.DbSize,
            Quota = status is { DbSizeQuota: not 0 } ? status.DbSizeQuota : null,
            Version = status?.Version,
            Zone = Array.Find(contacts, each => each.Zone.Length > 0)?.Zone ?? "",
            QuorateVersion = own?.Report?.QuorateVersion,
            QuorateCommit = own?.Report?.QuorateCommit is { Length: > 0 } commit ? commit : null,
        }.With(own is null ? Array.Find(contacts, each => each is { IsConnected: true, Report: not null })?.Report : own.Report);
    }

    /// <summary>
    /// Returns the URLs at which to ask for a status; null stands for the client's own connection, which replaces its endpoints
    /// if it has a discovery domain. The members' advertised URLs come first and so take precedence, because an endpoint can be a
    /// proxy that leads to a different member each time.
    /// </summary>
    private string?[] UrlsToAsk()
    {
        IEnumerable<string?> own = client.Endpoints.GivenOrMovedTo;
        own = client.Options.DiscoveryDomain is null ? own : [null];
        return [.. _list!.Members.SelectMany(member => member.ClientURLs).Concat(own).Distinct()];
    }

    /// <summary>
    /// Reads the list of members again. Returns true if the read was linearizable, which proves that a majority still follows the
    /// leader.
    /// </summary>
    private async Task<bool> ListAsync(Answer source, CancellationToken cancellation)
    {
        var request = new MemberListRequest { Linearizable = source.Status.Leader != 0 };
        try
        {
            MemberListResponse list = await Calls.CallAsync(source.Url, (calls, options) =>
                new Cluster.ClusterClient(calls).MemberListAsync(request, options), cancellation).ConfigureAwait(false);
            _list = list.Header.ClusterId == _list!.Header.ClusterId ? list
                : throw new EtcdException(StatusCode.FailedPrecondition, $"members of two clusters respond at {source.Url}");
            return request.Linearizable;
        }
        catch (EtcdException error) when (error.IsTransient)
        {
            // Keep the old list. Even if the member has named a leader, that leader is not confirmed, because a leader keeps its
            // role for a moment after it has lost its majority.
            return false;
        }
    }

    /// <summary>
    /// Tests with a linearizable read whether a member keeps up, and marks it as behind if the read times out or fails for lack
    /// of space. The status alone does not show that: a member whose disk hangs still reports its status, but cannot finish such
    /// a read. Members without a leader are not tested, nor are learners that may still be promoted: their lag tells more.
    /// </summary>
    private async Task<Answer> ReadAsync(Answer answer, CancellationToken cancellation)
    {
        if (answer is { Status.Leader: 0 } or { Status.IsLearner: true, Report: not { StaysLearner: true } })
        {
            return answer;
        }

        try
        {
            await Calls.CallAsync(answer.Url, (calls, options) => new Cluster.ClusterClient(calls)
                .MemberListAsync(new MemberListRequest { Linearizable = true }, options), cancellation).ConfigureAwait(false);
            return answer;
        }
        catch (EtcdException error)
        {
            bool isLate = error.Code == StatusCode.DeadlineExceeded || error.Kind == EtcdErrorKind.TimedOut;
            return answer with { IsBehind = isLate || EtcdErrors.IsOutOfSpace(error) };
        }
    }

    private async Task<List<Answer>> AskAllAsync(string?[] urls, CancellationToken cancellation)
    {
        await client.AuthenticateAsync(null, cancellation).ConfigureAwait(false);
        string? token = client.Token;
        (List<Answer> answers, List<EtcdException> errors) = await AskAsync(urls, cancellation).ConfigureAwait(false);

        // Log in again if a member has refused the token: it may have expired, or the member has started from a snapshot and does
        // not know earlier tokens. A login needs a leader, so it is not tried if all members that answer have none.
        TimeProvider time = client.Options.TimeProvider;
        if (errors.Any(error => ClusterConnection.IsStale(error.Detail))
            && (answers.Count == 0 || answers.Any(each => each.Status.Leader != 0))
            && (_loggedInAt is not { } last || time.GetElapsedTime(last) >= s_loginInterval) && client.ForgetToken(token))
        {
            _loggedInAt = time.GetTimestamp();
            await client.AuthenticateAsync(null, cancellation).ConfigureAwait(false);
            (answers, errors) = await AskAsync(urls, cancellation).ConfigureAwait(false);
        }

        // Older versions report their status without a login, and newer ones require one. Fail if the login is missing
        // (UserNameEmpty), or the newer members would be reported as dead. Also fail on a permanent error if no member has
        // answered.
        EtcdException? refusal =
            errors.Find(error => error.Kind == EtcdErrorKind.UserNameEmpty || (answers.Count == 0 && !error.IsTransient));
        return refusal is null ? answers : throw refusal;
    }

    private async Task<(List<Answer> Answers, List<EtcdException> Errors)> AskAsync(string?[] urls,
        CancellationToken cancellation)
    {
        List<EtcdException> errors = [];
        Answer?[] answers = await Task.WhenAll(urls.Select(async url =>
        {
            try
            {
                return await AskAsync(url, cancellation).ConfigureAwait(false);
            }
            catch (EtcdException error)
            {
                lock (errors)
                {
                    errors.Add(error);
                }

                if (url is not null && error.Code != StatusCode.DeadlineExceeded
                    && await Calls.FindWaitingAsync(url, cancellation).ConfigureAwait(false) is { } waiting)
                {
                    _waiting.Enqueue(waiting);
                }

                return null;
            }
        })).ConfigureAwait(false);
        return ([.. answers.OfType<Answer>()], errors);
    }

    /// <summary>
    /// Asks one URL for the member's status and its report on its peers. A URL such as localhost:2379 can lead to another member
    /// or cluster than expected, so the ids in the answer decide whose it is. Returns null for another cluster.
    /// </summary>
    private async Task<Answer?> AskAsync(string? url, CancellationToken cancellation)
    {
        StatusResponse status = await Calls.CallAsync(url, (calls, options) =>
            new Maintenance.MaintenanceClient(calls).StatusAsync(new StatusRequest(), options), cancellation)
            .ConfigureAwait(false);
        if (status.Header?.ClusterId != _list!.Header.ClusterId)
        {
            return null;
        }

        try
        {
            ContactListResponse told = await Calls.CallAsync(url, (calls, options) =>
                new Contacts.ContactsClient(calls).ContactListAsync(new ContactListRequest(), options), cancellation)
                .ConfigureAwait(false);
            return told.Header?.MemberId == status.Header.MemberId ? new Answer(url, status) { Report = told }
                : new Answer(url, status) { Stray = told.Header?.ClusterId == status.Header.ClusterId ? told : null };
        }
        catch (EtcdException error)
        {
            // The status is usable without a report. Go etcd does not have the Contacts service, and a member whose data has
            // diverged refuses the call.
            return new Answer(url, status) { HasDiverged = error.Kind == EtcdErrorKind.MemberDiverged };
        }
    }

    /// <summary>
    /// Asks for the status of those members that have only plain URLs, as behind a load balancer that ends TLS. Go etcd does not
    /// report on its peers, so nothing else shows that they run. No other call leaves TLS, and this one carries no credentials.
    /// </summary>
    private async Task<Answer[]> AskPlainAsync(IEnumerable<Member> members, CancellationToken cancellation)
    {
        Answer?[] answers = await Task.WhenAll(members
            .Where(member => !client.MaySendCredentials && client.Endpoints.Resolver.RefusesAll(member.ClientURLs))
            .SelectMany(member => member.ClientURLs, TryAskAsync)).ConfigureAwait(false);
        return [.. answers.OfType<Answer>().DistinctBy(each => each.Id)];

        async Task<Answer?> TryAskAsync(Member member, string url)
        {
            try
            {
                StatusResponse status = await _plain.CallAsync(url, (calls, options) =>
                    new Maintenance.MaintenanceClient(calls).StatusAsync(new StatusRequest(), options), cancellation)
                    .ConfigureAwait(false);
                bool isIts = status.Header?.ClusterId == _list!.Header.ClusterId && status.Header.MemberId == member.ID;
                return isIts ? new Answer(url, status) : null;
            }
            catch (EtcdException)
            {
                return null;
            }
        }
    }

    private sealed record Answer(string? Url, StatusResponse Status)
    {
        public ulong Id => Status.Header.MemberId;

        public bool IsBehind { get; init; }

        public bool HasDiverged { get; init; }

        public ContactListResponse? Report { get; init; }

        /// <summary>
        /// A report that came from a different member than the status, because a load balancer sent the two calls to different
        /// members.
        /// </summary>
        public ContactListResponse? Stray { get; init; }

        public IEnumerable<Contact> Contacts => Report?.Contacts ?? [];
    }
}
