using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Diagnostics.Supervision;
using Quorate.Http.Http2;
using Quorate.Mvcc;
using Quorate.Mvcc.Watching;

namespace Quorate.Server.Api.Services;

/// <summary>
/// Ends open watches when their callers lose the permission to read the ranges, or get a new password. etcd checks only when a
/// watch is created, so in etcd a deleted user, or someone with a stolen password, receives every change until the connection
/// ends.
/// </summary>
/// <remarks>
/// A change of users or roles must not slip between the permission check of a new watch and its creation. The stream is
/// registered here before the check, and each change triggers a review of all registered streams. That review can run before the
/// new watch exists. So after creating it, the service compares the current users and roles with those that it checked against,
/// and reviews the stream itself if they differ. One of the two reviews always sees both the watch and the change.
/// </remarks>
internal sealed class WatchPermissions
{
    private readonly AuthStore _auth;
    private readonly ConcurrentDictionary<WatchStream, Caller> _callers = new();
    private int _isReviewPending;

    public WatchPermissions(AuthStore auth, Supervisor supervisor)
    {
        _auth = auth;
        auth.Changed += () =>
        {
            if (!_callers.IsEmpty && Interlocked.Exchange(ref _isReviewPending, 1) == 0)
            {
                supervisor.Run("watch-permissions", () => Task.Run(ReviewAll), CancellationToken.None);
            }
        };
    }

    /// <summary>Returns the cancel reason for a refused watch, in etcd's form.</summary>
    public static string ReasonOf(EtcdException refusal) => $"rpc error: code = {refusal.Code} desc = {refusal.Message}";

    /// <summary>
    /// Registers a new stream, so that it is checked again after each change of users or roles, until <c>Forget</c> is called.
    /// </summary>
    /// <param name="certifiedName">The user that the caller's certificate names; null if there is none.</param>
    /// <param name="checksRanges">False if only the password matters, because each response is checked when it is sent.</param>
    public void Add(WatchStream stream, string? certifiedName, bool checksRanges = true) =>
        _callers[stream] = new Caller(certifiedName, Password: null, checksRanges);

    /// <summary>
    /// Records the user of a stream, to whom all its watches belong, and the user's password hash. Call it before the permissions
    /// of a watch are checked, or pass the view of that check. The check fails if the password has changed since the token was
    /// verified, so a watch never runs with a newer password on record than its token's.
    /// </summary>
    /// <param name="name">The user's name; null if the caller is not authenticated.</param>
    /// <param name="view">
    /// The users and roles against which the caller's permissions were already checked; null to use the current ones.
    /// </param>
    public void SetCaller(WatchStream stream, string? name, AuthView? view = null)
    {
        // Record the password only when the stream's user changes. A user who was identified by a certificate is already recorded
        // and needs none. A user with a token keeps the password that was recorded first, so that a later change is noticed.
        if (name is not null && _callers.TryGetValue(stream, out Caller? known) && known.Name != name)
        {
            _callers[stream] =
                known with { Name = name, Password = (view ?? _auth.View).Users.GetValueOrDefault(name)?.Password };
        }
    }

    public void Forget(WatchStream stream) => _callers.TryRemove(stream, out _);

    /// <summary>
    /// Checks a stream again after a watch was created on it, if users or roles have changed since <c>checkedBy</c>, the view
    /// against which that watch's permissions were checked.
    /// </summary>
    public void Review(WatchStream stream, AuthView checkedBy)
    {
        if (!ReferenceEquals(_auth.View, checkedBy))
        {
            Review(stream);
        }
    }

    private void ReviewAll()
    {
        Volatile.Write(ref _isReviewPending, 0);
        foreach ((WatchStream stream, _) in _callers)
        {
            Review(stream);
        }
    }

    private void Review(WatchStream stream)
    {
        AuthView view = _auth.View;
        if (!view.IsEnabled || !_callers.TryGetValue(stream, out Caller? known))
        {
            return;
        }

        string? name = known.Name;
        if (known.Password is { } password && view.Users.GetValueOrDefault(name!) is { } user && user.Password != password)
        {
            // Fail the whole stream instead of cancelling its watches. Clients give up a cancelled watch, but after UNAVAILABLE
            // they authenticate again and resume without losing an event.
            stream.Fail(new EtcdException(StatusCode.Unavailable, "etcdserver: the user's password has changed"));
            return;
        }

        if (!known.ChecksRanges || (name is not null && view.HasRootRole(name)))
        {
            return;
        }

        if (string.IsNullOrEmpty(name) && stream.Count > 0)
        {
            stream.Fail(CallEnding.LogInAndResume);
            return;
        }

        // Only whether the user may still read matters here, not the age of its token. The highest auth revision keeps the check
        // from refusing the caller as outdated.
        AuthInfo? caller = name is null ? null : new AuthInfo(name, ulong.MaxValue);
        foreach ((long id, KeyRange range) in stream.Ranges())
        {
            try
            {
                _auth.CheckRange(caller, UnsafeByteOperations.UnsafeWrap(range.Start),
                    UnsafeByteOperations.UnsafeWrap(range.End));
            }
            catch (EtcdException refusal)
            {
                stream.Cancel(id, ReasonOf(refusal));
            }
        }
    }

    /// <param name="Name">The user; null if the caller is not authenticated.</param>
    /// <param name="Password">The hash of the user's password when the token was verified; null without a token.</param>
    private sealed record Caller(string? Name, ByteString? Password, bool ChecksRanges);
}
