using System.Text;
using Amazon.S3.Model;

namespace Quorate.Backup.Stores;

/// <summary>
/// The right to write to a prefix: the object "lock", which names its holder. Another backup that finds the lock taken asks the
/// holder to renew it, and takes the lock over if no renewal comes. A holder that was alive after all notices the loss, because
/// it reads the lock before it completes a file. The holder renews only on request, because a bucket with Object Lock would keep
/// a version for every renewal. No clocks are compared, and no conditional writes are needed, which many services lack.
/// </summary>
internal sealed class S3WriterLock : IDisposable
{
    public const string Name = "lock";

    /// <summary>
    /// The object that another backup writes when it finds the lock taken. It asks the holder to prove that it is alive, by
    /// renewing the lock.
    /// </summary>
    public const string RequestName = "lock.request";

    /// <summary>How often the holder checks whether another backup has asked it to renew the lock.</summary>
    public static readonly TimeSpan RenewalInterval = TimeSpan.FromSeconds(10);

    /// <summary>A holder that has not renewed the lock this long after a request counts as dead.</summary>
    public static readonly TimeSpan Expiry = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan s_pollInterval = TimeSpan.FromSeconds(1);

    private readonly BucketClient _bucket;
    private readonly Action _released;
    private readonly Lock _renewing = new();
    private readonly ITimer _timer;
    private LockHolder _self = LockHolder.ForThisProcess();
    private volatile LockHolder? _successor;
    private LockHolder? _lastRequest;
    private long _confirmedAt;
    private bool _isReleased;

    /// <summary>Takes the lock. After a crash of a holder on another host, this waits for <see cref="Expiry"/>.</summary>
    /// <exception cref="BackupException">Another backup writes there.</exception>
    public S3WriterLock(BucketClient bucket, Action released)
    {
        (_bucket, _released) = (bucket, released);
        WaitUntilFree();
        Write(Name, retries: true);
        Confirm();
        _timer = Time.CreateTimer(_ => Try(RenewIfAsked), null, RenewalInterval, RenewalInterval);
    }

    private TimeProvider Time => _bucket.Options.Time;

    /// <summary>
    /// Checks that this writer still holds the lock, by reading the lock object. Once another holder was seen there, every call
    /// throws without reading it again.
    /// </summary>
    /// <exception cref="BackupException">Another backup has taken the lock, or it is gone.</exception>
    /// <exception cref="IOException">The lock object cannot be read now.</exception>
    public void Confirm(bool retries = true)
    {
        if (_successor is null)
        {
            // If the lock is gone, other files may have changed too. This run cannot know which, so only a restart can continue.
            LockHolder holder = Read(Name, retries) ?? throw new BackupException($"{_bucket.PathOf(Name)} is gone: it was "
                + "deleted, the prefix was emptied, or another backup ran there. Restart the backup to use what is there now");
            _successor ??= holder.Claim == _self.Claim ? null : holder;
        }

        if (_successor is { } successor)
        {
            throw Refusal(successor);
        }

        Volatile.Write(ref _confirmedAt, Time.GetTimestamp());
    }

    /// <summary>
    /// Like <c>Confirm</c>, but does not read the lock again if it was confirmed within the last second. This saves a request for
    /// each of many deletions.
    /// </summary>
    public void ConfirmUnlessRecent()
    {
        if (_successor is not null || Time.GetElapsedTime(Volatile.Read(ref _confirmedAt)) >= s_pollInterval)
        {
            Confirm();
        }
    }

    public void Dispose()
    {
        _timer.Dispose();
        lock (_renewing)
        {
            if (!_isReleased)
            {
                _isReleased = true;
                _released();
                Try(Release);
            }
        }
    }

    private void WaitUntilFree()
    {
        LockHolder? first = Read(Name, retries: true);
        if (first is { IsKnownToBeGone: false })
        {
            Write(RequestName, retries: true);
            _lastRequest = _self;
        }

        long started = Time.GetTimestamp();
        for (LockHolder? holder = first; holder is not null; holder = Read(Name, retries: true))
        {
            if (holder != first)
            {
                throw Refusal(holder);
            }

            if (holder.IsKnownToBeGone || Time.GetElapsedTime(started) >= Expiry)
            {
                return;
            }

            Task.Delay(s_pollInterval, Time).GetAwaiter().GetResult();
        }
    }

    private void RenewIfAsked()
    {
        // A renewal that hangs must not make the following ones queue up.
        if (!_renewing.TryEnter())
        {
            return;
        }

        try
        {
            if (!_isReleased && Read(RequestName, retries: false) is { } request && request != _lastRequest)
            {
                Confirm(retries: false);
                _self = _self with { Renewals = _self.Renewals + 1 };
                Write(Name, retries: false);
                _lastRequest = request;
            }
        }
        finally
        {
            _renewing.Exit();
        }
    }

    private void Release()
    {
        Confirm(retries: false);
        if (_lastRequest is not null)
        {
            _bucket.Delete(RequestName, retries: false);
        }

        _bucket.Delete(Name, retries: false);
    }

    private static void Try(Action change)
    {
        try
        {
            change();
        }
        catch (Exception error) when (error is IOException or BackupException)
        {
            // If the lock was lost, the next write of a file reports that. A failed renewal is tried again at the next interval.
            // The next backup takes over a lock that could not be released, after Expiry at the latest.
        }
    }

    private BackupException Refusal(LockHolder holder) =>
        new($"another `etcdutl backup run` writes to {_bucket.Location}: {holder.Describe()}");

    private LockHolder? Read(string name, bool retries) => _bucket.Send("read", name, async cancellation =>
    {
        using GetObjectResponse? stored = await _bucket.GetAsync(name, 0, cancellation).ConfigureAwait(false);
        if (stored is null)
        {
            return null;
        }

        var text = new byte[1024];
        int length = await stored.ResponseStream.ReadAtLeastAsync(text, text.Length, false, cancellation).ConfigureAwait(false);
        return LockHolder.Parse(Encoding.UTF8.GetString(text, 0, length));
    }, retries: retries);

    private void Write(string name, bool retries) => _bucket.Send("write", name,
        token => _bucket.Client.PutObjectAsync(_bucket.NewPut(name, Encoding.UTF8.GetBytes(_self.Format())), token), 0, retries);
}
