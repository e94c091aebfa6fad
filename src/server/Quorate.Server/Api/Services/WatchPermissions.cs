using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Diagnostics.Supervision;
using Quorate.Mvcc;
using Quorate.Mvcc.Watching;

namespace Quorate.Server.Api.Services;

/// <summary>
/// Ends open watches when their callers lose the permission to read the ranges, or get a new password. etcd checks only when a
/// watch is created, so a deleted user, or someone with a stolen password, receives every change until the connection ends.
/// </summary>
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

    /// <summary>Records a new stream.</summary>
    /// <param name="certifiedName">The user that the caller's certificate names; null if there is none.</param>
    /// <param name="checksRanges">False if only the password matters, because each response is checked when it is sent.</param>
    public void Add(WatchStream stream, string? certifiedName, bool checksRanges = true) =>
        _callers[stream] = new Caller(certifiedName, Password: null, checksRanges);

    /// <summary>
    /// Records the user of a stream. All watches of a stream belong to the same user. Call it before the permissions of a watch
    /// are checked: that check fails if the password has changed since the token was verified.
    /// </summary>
    /// <param name="name">The user's name; null if the caller is not authenticated.</param>
    /// <param name="view">The users at the time of that check, if it is done already.</param>
    public void SetCaller(WatchStream stream, string? name, AuthView? view = null)
    {
        // The user of the caller's certificate needs no password, and a user who is already recorded keeps the first one.
        if (name is not null && _callers.TryGetValue(stream, out Caller? known) && known.Name != name)
        {
            _callers[stream] =
                known with { Name = name, Password = (view ?? _auth.View).Users.GetValueOrDefault(name)?.Password };
        }
    }

    public void Forget(WatchStream stream) => _callers.TryRemove(stream, out _);

    /// <summary>Checks a new watch again if users or roles have changed since its permissions were checked.</summary>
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
            // Clients give up a cancelled watch. After this status they authenticate again, and resume without losing an event.
            stream.Fail(new EtcdException(StatusCode.Unavailable, "etcdserver: the user's password has changed"));
            return;
        }

        if (!known.ChecksRanges || (name is not null && view.HasRootRole(name)))
        {
            return;
        }

        // The age of the caller's token does not matter here, only whether the user may still read.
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
