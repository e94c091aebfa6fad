using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Transport.Issuing;
using static Quorate.Server.Tests.Security.ExternalCaMember;

namespace Quorate.Server.Tests.Security;

/// <summary>
/// Adds, rotates and withdraws external CAs in random order, by the file and by the secret, beside open watches.
/// QUORATE_FIRST_SEED sets the seed.
/// </summary>
[LinuxOnly]
public sealed class RandomTrustTests : IAsyncDisposable
{
    private readonly Random _random =
        new(int.TryParse(Environment.GetEnvironmentVariable("QUORATE_FIRST_SEED"), out int seed) ? seed : 1);

    private readonly ExternalCaMember _member = new();
    private readonly List<Ca> _cas = [];
    private readonly List<Watcher> _watchers = [];
    private ClusterSecret _secret = null!;
    private int _names;

    private Ca[] Trusted => [.. _cas.Where(ca => ca.IsTrusted)];

    public ValueTask DisposeAsync() => _member.DisposeAsync();

    [Fact]
    public async Task Exactly_the_callers_of_trusted_CAs_are_admitted_and_only_an_early_withdrawal_ends_a_renewed_watch()
    {
        _secret = await _member.StartWithSecretAsync();
        await _member.AddUsersAsync("probe");
        Func<Task>[] steps = [.. Enumerable.Repeat<Func<Task>[]>([AddAsync, RotateAsync, WithdrawAsync],
            TestSize.Of(usual: 2, full: 12)).SelectMany(kinds => kinds)];
        _random.Shuffle(steps);
        foreach (Func<Task> step in steps.Prepend(AddAsync))
        {
            await step();
            await CheckAsync();
        }

        // A watch that has lost its renewal gets some seconds to show another. Once the last one has ended, so have all others
        // that the member has doubted.
        (Ca first, Ca renewer) = (Add(_random.Next(2) == 0), Add(isInFile: false));
        Watcher last = await WatchBrieflyAsync(_ => first, renewer);
        await Eventually.HoldsAsync(() => DateTime.UtcNow > last.FirstEnd);
        Withdraw(renewer);
        foreach (Watcher lost in _watchers.Where(each => !each.Survives))
        {
            await EndsAsync(lost.Events);
        }

        await CheckAsync();
    }

    private static Task<RpcException> EndsAsync(IAsyncStreamReader<WatchResponse> events) =>
        Assert.ThrowsAsync<RpcException>(() => events.MoveNext().WaitAsync(TimeSpan.FromMinutes(2)));

    private async Task AddAsync()
    {
        Ca ca = Add(_random.Next(2) == 0);
        string name = await AddUserAsync();
        _watchers.Add(new(name, await WatchAsync(_member.Connect(ca.Issuer.Issue(name, $"CN={name}")), name), ca, ca, default));
        await WatchBrieflyAsync(_ => ca, _random.GetItems(Trusted, 1)[0]);
    }

    /// <summary>A CA expires, and is dropped after its caller has renewed with a successor.</summary>
    private async Task RotateAsync()
    {
        bool isInFile = _random.Next(2) == 0;
        Ca successor = Add(isInFile);
        List<Ca> expiring = [];
        await WatchBrieflyAsync(end =>
        {
            expiring.Add(Add(isInFile, (end.AddSeconds(2) - DateTime.UtcNow).TotalDays));
            return expiring[^1];
        }, successor);
        await Eventually.HoldsAsync(() => expiring.TrueForAll(ca => DateTime.Now > ca.Issuer.Certificate.NotAfter));
        expiring.ForEach(ca => _cas.Remove(ca));
        Save();
    }

    private Task WithdrawAsync()
    {
        if (Trusted.Length == 0)
        {
            return AddAsync();
        }

        Withdraw(_random.GetItems(Trusted, 1)[0]);
        return Task.CompletedTask;
    }

    /// <summary>Opens a watch whose certificate expires in some seconds, and renews it.</summary>
    /// <param name="chooseFirst">Returns the CA of the first certificate, given its expiry.</param>
    private async Task<Watcher> WatchBrieflyAsync(Func<DateTime, Ca> chooseFirst, Ca renewer)
    {
        string name = await AddUserAsync();
        _watchers.Add(await _member.InTimeAsync(async (_, end) =>
        {
            Ca first = chooseFirst(end);
            IAsyncStreamReader<WatchResponse> events =
                await WatchAsync(_member.Connect(first.Issuer.Issue(name, $"CN={name}", end - DateTime.UtcNow)), name);
            await GetAsync(_member.Connect(renewer.Issuer.Issue($"{name}-renewed", $"CN={name}")), name);
            return new Watcher(name, events, first, renewer, end);
        }));
        return _watchers[^1];
    }

    private async Task CheckAsync()
    {
        foreach (Ca ca in _cas)
        {
            ExternalIssuer.Files files = ca.Issuer.Issue("probe", "CN=probe");
            async Task<bool> IsAdmittedAsync() =>
                await Record.ExceptionAsync(() => _member.PostAsync(files, "/v3/kv/range", """{"key":"cHJvYmU="}""")) is null;

            // Only a file without any CA takes effect with a delay.
            if (ca is { IsInFile: true, IsTrusted: false } && !Trusted.Any(each => each.IsInFile))
            {
                await Eventually.HoldsAsync(async () => !await IsAdmittedAsync(), () => $"{ca} is still trusted");
            }

            Assert.Equal((ca, ca.IsTrusted), (ca, await IsAdmittedAsync()));
        }

        foreach (Watcher watcher in _watchers.Where(each => each.Survives))
        {
            await PutAsync(_member.Root, watcher.Name);
            Assert.True(await watcher.Events.MoveNext());
        }
    }

    private async Task<string> AddUserAsync()
    {
        string name = $"user{++_names}";
        await _member.AddUsersAsync(name);
        return name;
    }

    private Ca Add(bool isInFile, double days = 3650)
    {
        _cas.Add(new Ca(new ExternalIssuer(_member.Folder, $"ca{++_names}", days: days), isInFile));
        Save();
        return _cas[^1];
    }

    private void Withdraw(Ca ca)
    {
        ca.IsTrusted = false;
        Save();
    }

    private void Save()
    {
        _secret = _secret.WithExternal([.. Trusted.Where(ca => !ca.IsInFile).Select(ca => ca.Issuer.Certificate)],
            DateTimeOffset.UtcNow);
        Replace(_member.SecretFile, _secret.Export());
        Replace(_member.ExternalFile,
            CertificateWithKey.ToPem([.. Trusted.Where(ca => ca.IsInFile).Select(ca => ca.Issuer.Certificate)]));

        static void Replace(string path, string text)
        {
            File.WriteAllText($"{path}.new", text);
            File.Move($"{path}.new", path, overwrite: true);
        }
    }

    private sealed class Ca(ExternalIssuer issuer, bool isInFile)
    {
        public ExternalIssuer Issuer => issuer;

        public bool IsInFile => isInFile;

        /// <summary>False after a withdrawal. Dropping an expired CA is none.</summary>
        public bool IsTrusted { get; set; } = true;

        public override string ToString() => $"{issuer.Certificate.Subject} of the {(isInFile ? "file" : "secret")}";
    }

    private sealed record Watcher(string Name, IAsyncStreamReader<WatchResponse> Events, Ca First, Ca Renewer, DateTime FirstEnd)
    {
        public bool Survives => First.IsTrusted && Renewer.IsTrusted;
    }
}
