using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;

namespace Quorate.Client.Members;

/// <summary>
/// Finds out the state of all members of a client's cluster. It asks at their client URLs and at the client's endpoints, because
/// either may be out of reach. It remembers the members, so it still finds the cluster after those endpoints were removed.
/// </summary>
internal sealed class ClusterObserver(ClusterConnection client) : IAsyncDisposable
{
    /// <summary>A login costs a password hash, so a member that keeps refusing the token must not cause many.</summary>
    private static readonly TimeSpan s_loginInterval = TimeSpan.FromSeconds(5);

    private MemberListResponse? _list;
    private long? _loggedInAt;

    public DirectCalls Calls { get; } = new(client);

    /// <summary>Whether the next look replaces a token that members refuse.</summary>
    public bool CanLogIn => client.Options.User is not null;

    /// <exception cref="EtcdException">No voter answers, or the user may not ask.</exception>
    public async Task<ClusterLook> LookAsync(CancellationToken cancellation)
    {
        _list ??= await ListMembersAsync(client, cancellation).ConfigureAwait(false);
        string?[] urls = UrlsToAsk();
        List<Answer> answers = await AskAllAsync(urls, cancellation).ConfigureAwait(false);

        // A leader that was replaced may not know it yet, but its term is older.
        Answer source = answers.Where(each => !each.Status.IsLearner).OrderByDescending(each => each.Status.Leader != 0)
            .ThenByDescending(each => each.Status.Header.RaftTerm).ThenByDescending(each => each.Status.Leader == each.Id)
            .FirstOrDefault() ?? throw new EtcdException(StatusCode.Unavailable, "no voter in the cluster responds");
        ContactListResponse[] strays = [.. answers.Select(each => each.Stray).OfType<ContactListResponse>()];
        Task<Answer[]> reads = Task.WhenAll(answers.OrderBy(each => each.Stray is not null).DistinctBy(each => each.Id)
            .Select(each => each == source ? Task.FromResult(each) : ReadAsync(each, cancellation)));
        bool isConfirmed = await ListAsync(source, cancellation).ConfigureAwait(false);

        // If the leader cannot read either, a failed read says nothing about a member.
        answers = [.. (await reads.ConfigureAwait(false)).Select(each => isConfirmed ? each : each with { IsBehind = false })];
        if (UrlsToAsk().Except(urls).ToArray() is { Length: > 0 } added)
        {
            answers.AddRange((await AskAsync(added, cancellation).ConfigureAwait(false)).Answers);
        }

        answers = [.. answers.DistinctBy(each => each.Id)];
        IEnumerable<string> alarms = ((string[])["NOSPACE", "CORRUPT"])
            .Where(alarm => source.Status.Errors.Any(text => text.Contains($"alarm:{alarm}", StringComparison.Ordinal)));

        // The read can also fail because the cluster is slow. Then it is enough that a majority names the same leader.
        ulong named = source.Status.Leader;
        isConfirmed |= answers.Count(each => !each.Status.IsLearner && each.Status.Leader == named)
            >= Majority.Of(_list.Members.Count(each => !each.IsLearner));
        ulong leader = isConfirmed && _list.Members.Any(each => each.ID == named) ? named : 0;
        Contact[] heard = [.. strays.SelectMany(each => ContactsOf(each, leader))];
        var verdict = new ClusterVerdict([.. _list.Members.Select(each => Observe(each, answers, heard, leader))], leader != 0,
            alarms);
        return new ClusterLook(_list.Header.ClusterId, source.Report?.History ?? 0, verdict,
            answers.ToDictionary(each => each.Id, each => each.Url))
        {
            Statuses = answers.ToDictionary(each => each.Id, each => each.Status),
        };
    }

    /// <summary>Returns the members as one of the client's endpoints knows them. It needs no quorum.</summary>
    public static async Task<MemberListResponse> ListMembersAsync(ClusterConnection client, CancellationToken cancellation)
    {
        MemberListResponse list = await client.CallAsync(new MemberListRequest(), static (calls, options, request) =>
            new Cluster.ClusterClient(calls).MemberListAsync(request, options), isRead: true, DirectCalls.TimeoutOf(client),
            cancellation).ConfigureAwait(false);
        return list.Header is not null ? list : throw new EtcdException(StatusCode.FailedPrecondition,
            "this endpoint is a gRPC proxy, which does not list the members; give the client URLs of members");
    }

    public ValueTask DisposeAsync() => Calls.DisposeAsync();

    /// <summary>A report also shows that its sender runs. One that is cut off from the leader says nothing.</summary>
    private static Contact[] ContactsOf(ContactListResponse report, ulong leader)
    {
        ulong sender = report.Header.MemberId;
        bool hasLeader = report.KnowsLeader
            && (sender == leader || report.Contacts.Any(each => each.MemberId == leader && each.IsConnected));
        return hasLeader || leader == 0
            ? [new Contact { MemberId = sender, IsConnected = true, Report = report }, .. report.Contacts] : [];
    }

    private static MemberObservation Observe(Member member, List<Answer> answers, Contact[] heard, ulong leader)
    {
        Answer? own = answers.Find(each => each.Id == member.ID);
        StatusResponse? status = own?.Status;

        // A member that is cut off from the leader says nothing about the others.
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
        return new MemberObservation(member.ID, member.Name, [.. member.PeerURLs], [.. member.ClientURLs], member.IsLearner,
            condition)
        {
            IsLeader = member.ID == leader,
            HasDiverged = own is { HasDiverged: true },
            LastContact = silence is { } milliseconds ? TimeSpan.FromMilliseconds(milliseconds) : null,
            AppliedIndex = status?.RaftAppliedIndex,
            Lag = answers.Max(each => Math.Max(each.Status.RaftIndex, each.Status.RaftAppliedIndex)) - status?.RaftAppliedIndex,
            DatabaseSize = status?.DbSize,
            Quota = status is { DbSizeQuota: not 0 } ? status.DbSizeQuota : null,
            Version = status?.Version,
            Zone = Array.Find(contacts, each => each.Zone.Length > 0)?.Zone ?? "",

            // Only one release sends a report without its version.
            QuorateVersion = own?.Report?.QuorateVersion is "" ? "0.3.0" : own?.Report?.QuorateVersion,
            QuorateCommit = own?.Report?.QuorateCommit is { Length: > 0 } commit ? commit : null,
        }.With(own is null ? Array.Find(contacts, each => each is { IsConnected: true, Report: not null })?.Report : own.Report);
    }

    /// <summary>The members' own URLs come first: an endpoint can be a proxy that leads to another member each time.</summary>
    private string?[] UrlsToAsk()
    {
        IEnumerable<string?> own = client.Options.Endpoints;
        own = client.Options.DiscoveryDomain is null ? own : [null];
        return [.. _list!.Members.SelectMany(member => member.ClientURLs).Concat(own).Distinct()];
    }

    /// <summary>Reads the members anew. Returns whether a majority has confirmed the leader meanwhile.</summary>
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
            // A leader keeps its role for a moment after it has lost its majority.
            return false;
        }
    }

    /// <summary>A voter whose disk hangs still tells its status, but it cannot finish a linearizable read.</summary>
    private async Task<Answer> ReadAsync(Answer answer, CancellationToken cancellation)
    {
        if (answer.Status is { IsLearner: true } or { Leader: 0 })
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

        // A token expires, and a member that has started from a snapshot does not know the earlier ones. A login needs a leader.
        TimeProvider time = client.Options.TimeProvider;
        if (errors.Any(error => ClusterConnection.IsStale(error.Message))
            && (answers.Count == 0 || answers.Any(each => each.Status.Leader != 0))
            && (_loggedInAt is not { } last || time.GetElapsedTime(last) >= s_loginInterval) && client.ForgetToken(token))
        {
            _loggedInAt = time.GetTimestamp();
            await client.AuthenticateAsync(null, cancellation).ConfigureAwait(false);
            (answers, errors) = await AskAsync(urls, cancellation).ConfigureAwait(false);
        }

        // Older members tell their status without a login. The others must not look dead beside them.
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

                return null;
            }
        })).ConfigureAwait(false);
        return ([.. answers.OfType<Answer>()], errors);
    }

    /// <summary>A URL such as localhost:2379 can lead to another member or cluster, so the ids in the answer count.</summary>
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
            // Go etcd does not have this service, and a diverged member refuses it.
            return new Answer(url, status) { HasDiverged = error.Kind == EtcdErrorKind.MemberDiverged };
        }
    }

    private sealed record Answer(string? Url, StatusResponse Status)
    {
        public ulong Id => Status.Header.MemberId;

        public bool IsBehind { get; init; }

        public bool HasDiverged { get; init; }

        public ContactListResponse? Report { get; init; }

        /// <summary>The report of another member, to which a load balancer has passed the second call.</summary>
        public ContactListResponse? Stray { get; init; }

        public IEnumerable<Contact> Contacts => Report?.Contacts ?? [];
    }
}
