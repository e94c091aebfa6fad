using Microsoft.Extensions.Time.Testing;

namespace Quorate.Auth.Tests;

/// <summary>In these tests a password is its own hash.</summary>
[Collection(nameof(PasswordWork))]
public sealed class PasswordVerifierTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly ManualResetEventSlim _mayHash = new(true);
    private readonly PasswordVerifier _verifier;
    private int _hashes;

    public PasswordVerifierTests() => _verifier = new PasswordVerifier(_time, (password, hash) =>
    {
        _mayHash.Wait();
        Interlocked.Increment(ref _hashes);
        return password == hash;
    });

    public void Dispose() => _mayHash.Set();

    [Theory]
    [InlineData("right", 1)]
    [InlineData("wrong", 50)]
    public async Task Concurrent_logins_share_only_a_success(string password, int hashes)
    {
        _mayHash.Reset();
        Task<bool>[] logins = [.. Enumerable.Range(0, 50).Select(_ => LoginAsync(password))];
        _mayHash.Set();

        Assert.All(await Task.WhenAll(logins), result => Assert.Equal(password == "right", result));
        Assert.Equal(hashes, _hashes);
    }

    [Fact]
    public async Task A_success_is_forgotten_after_its_lifetime_even_if_it_is_used()
    {
        await LoginAsync("right");
        _time.Advance(PasswordVerifier.Lifetime - TimeSpan.FromSeconds(1));
        Assert.Equal((true, 1), (await LoginAsync("right"), _hashes));
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal((true, 2), (await LoginAsync("right"), _hashes));
    }

    [Theory]
    [InlineData("right", "changed")]
    [InlineData("wrong", "right")]
    [InlineData("righ", "tright")]
    public async Task A_success_is_bound_to_the_password_and_the_stored_hash(string password, string hash)
    {
        await LoginAsync("right");
        Assert.False(await _verifier.VerifyAsync("app", password, hash, CancellationToken.None));
    }

    [Fact]
    public async Task A_remembered_login_does_not_wait_for_wrong_ones()
    {
        await LoginAsync("right");
        _mayHash.Reset();
        Task<bool>[] flood = [.. Enumerable.Range(0, 2 * PasswordVerifier.MaxUnhashed).Select(n => LoginAsync($"{n % 100}"))];

        Assert.True(LoginAsync("right") is { IsCompletedSuccessfully: true, Result: true });
        _mayHash.Set();
        Assert.DoesNotContain(true, await Task.WhenAll(flood));
    }

    [Fact]
    public async Task A_cancelled_login_does_not_fail_those_that_wait_for_it()
    {
        Task busy = OccupyThreadsAsync();
        using var cancellation = new CancellationTokenSource();
        Task<bool> first = _verifier.VerifyAsync("app", "right", "right", cancellation.Token), second = LoginAsync("right");
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        _mayHash.Set();

        Assert.True(await second);
        await busy;
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Only_guesses_that_were_not_hashed_make_a_remembered_login_wait(bool areCancelled)
    {
        await LoginAsync("right");
        Task guesses = Task.WhenAll(Enumerable.Range(0, PasswordVerifier.MaxUnhashed)
            .Select(guess => _verifier.VerifyAsync("app", $"{guess}", "right", new CancellationToken(areCancelled))));
        await guesses.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        Task busy = OccupyThreadsAsync();

        Task<bool> login = LoginAsync("right");

        Assert.Equal(areCancelled, !login.IsCompleted);
        _mayHash.Set();
        Assert.True(await login);
        await busy;
    }

    private Task<bool> LoginAsync(string password) => _verifier.VerifyAsync("app", password, "right", CancellationToken.None);

    private Task<bool[]> OccupyThreadsAsync()
    {
        _mayHash.Reset();
        return Task.WhenAll(Enumerable.Range(0, Environment.ProcessorCount)
            .Select(user => _verifier.VerifyAsync($"{user}", "wrong", "right", CancellationToken.None)));
    }
}
