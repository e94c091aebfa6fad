using Amazon.Runtime;
using Microsoft.Extensions.Time.Testing;
using Quorate.Backup.Stores;

namespace Quorate.Backup.Tests.Stores;

/// <summary>
/// Creates backup stores on a <see cref="FakeS3"/>, with small upload parts, small listing pages and virtual time.
/// </summary>
public abstract class S3Fixture
{
    protected const int PartLength = 1000;

    private protected FakeS3 Service { get; } = new();

    protected FakeTimeProvider Time { get; } = new PausesPassAtOnce();

    private protected S3Options Options => new()
    {
        Endpoint = "http://127.0.0.1:1",
        Region = "us-east-1",
        Credentials = new BasicAWSCredentials("id", "secret"),
        PartLength = PartLength,
        PageLength = 2,
        Time = Time,
        WrapHandler = _ => Service,
    };

    private protected S3Store Open(string location = "s3://b/p") => new(location, Options);

    private protected S3Store OpenClaimed()
    {
        S3Store store = Open();
        store.Claim();
        return store;
    }

    /// <summary>
    /// A clock that skips the short delays between retries. Longer timers, such as request timeouts and lock renewals, are not
    /// skipped.
    /// </summary>
    private sealed class PausesPassAtOnce : FakeTimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            ITimer timer = base.CreateTimer(callback, state, dueTime, period);
            if (dueTime < S3WriterLock.RenewalInterval)
            {
                Advance(dueTime);
            }

            return timer;
        }
    }
}
