using System.Collections.Immutable;
using Google.Protobuf;
using Quorate.Auth.Errors;
using Quorate.Auth.Tokens;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;
using Quorate.Storage.Schema;

namespace Quorate.Auth;

/// <summary>
/// The replicated users and roles, and whether auth is enabled (spec 03 §6). Only the applier thread changes them. Any thread may
/// read <see cref="View"/>, which is immutable: each change publishes a new one.
/// </summary>
internal sealed partial class AuthStore
{
    /// <summary>The beginning of the names of roles that only store a setting, such as the limit of a tenant.</summary>
    internal const string SettingPrefix = "quorate-";

    private static readonly byte[] s_enabledKey = [.. "authEnabled"u8];
    private static readonly byte[] s_revisionKey = [.. "authRevision"u8];

    private readonly AuthOptions _options;
    private readonly ITokenProvider _tokens;
    private readonly PasswordVerifier _verifier;
    private Backend _backend;
    private AuthView _view;
    private volatile string[] _settingRoles;
    private volatile string[] _rolesWithEmptyKey;

    public AuthStore(Backend backend, AuthOptions options, TimeProvider time)
    {
        _backend = backend;
        _options = options;
        _verifier = new PasswordVerifier(time, Matches);
        _tokens = options.Token.Split(',')[0] switch
        {
            "simple" => new SimpleTokens(time, options.SimpleTokenTtl, options.MaxTokenBytes),
            "jwt" => new JwtTokens(time, options.Token),
            "" => new NoTokens(),
            _ => throw new AuthException("auth: invalid auth options"),
        };
        _view = Load();
        _settingRoles = SettingsAmong(_view.Roles.Keys);
        _rolesWithEmptyKey = EmptyKeyGrants.RolesAmong(_view.Roles.Values);
        Bytes = AuthMemoryEstimate.Of(_view);
    }

    public AuthView View => Volatile.Read(ref _view);

    /// <summary>Whether a login gives a JSON Web Token. While auth is off, nobody can log in.</summary>
    internal bool IssuesJwts => IsEnabled && _tokens is JwtTokens;

    /// <summary>
    /// Raised on the applier thread after each change of users, roles or whether auth is enabled, and after they were reloaded
    /// from a new database. Handlers must not block.
    /// </summary>
    public event Action? Changed;

    /// <summary>
    /// Returns whether the cluster has version 3.7 or later. From that version on, etcd orders permissions with the same start by
    /// their ends, which can change whether access to an empty key range is allowed (spec 03 §6.6).
    /// </summary>
    internal Func<bool> OrdersByEnd { get; init; } = () => true;

    /// <summary>
    /// The estimated memory of all users and roles in bytes, including the second copy that is loaded when a snapshot is
    /// installed.
    /// </summary>
    internal long Bytes { get; private set; }

    /// <summary>
    /// The roles whose names begin with <see cref="SettingPrefix"/>. Settings are read too often to search all roles each time.
    /// </summary>
    internal IReadOnlyList<string> SettingRoles => _settingRoles;

    /// <inheritdoc cref="EmptyKeyGrants.RolesAmong"/>
    internal IReadOnlyList<string> RolesWithEmptyKey => _rolesWithEmptyKey;

    internal long TokenBytes => _tokens is SimpleTokens tokens ? (long)tokens.Count * SimpleTokens.TokenSize : 0;

    /// <summary>Null with another type of tokens.</summary>
    internal SimpleTokens? SimpleTokens => _tokens as SimpleTokens;

    public bool IsEnabled => View.IsEnabled;

    public ulong Revision => View.Revision;

    /// <summary>Reads users and roles again after the database was replaced. All simple tokens become invalid.</summary>
    public void Reload(Backend backend)
    {
        _backend = backend;
        _tokens.ForgetAll();
        AuthView loaded = Load();
        _settingRoles = SettingsAmong(loaded.Roles.Keys);
        _rolesWithEmptyKey = EmptyKeyGrants.RolesAmong(loaded.Roles.Values);
        Set(loaded);
        Bytes = AuthMemoryEstimate.Of(_view);
    }

    /// <inheritdoc cref="SimpleTokens.Trim"/>
    internal void TrimTokens() => (_tokens as SimpleTokens)?.Trim();

    /// <inheritdoc cref="SimpleTokens.CountStream"/>
    internal void CountStream(string? token, int change)
    {
        if (token is not null && _tokens is SimpleTokens tokens)
        {
            tokens.CountStream(token, change);
        }
    }

    public AuthEnableResponse Enable()
    {
        AuthView view = View;
        if (!view.IsEnabled)
        {
            if (!view.Users.TryGetValue(AuthView.Root, out User? root))
            {
                throw EtcdErrors.RootUserNotExist;
            }

            if (!root.Roles.Contains(AuthView.Root))
            {
                throw EtcdErrors.RootRoleNotGranted;
            }

            _backend.Put(Buckets.Auth, s_enabledKey, [1]);
            Set(view with { IsEnabled = true });
        }

        return new AuthEnableResponse();
    }

    public AuthDisableResponse Disable()
    {
        AuthView view = View;
        if (view.IsEnabled)
        {
            _backend.Put(Buckets.Auth, s_enabledKey, [0]);
            _tokens.ForgetAll();
            Change(view with { IsEnabled = false, DisabledAt = view.Revision + 1 });
        }

        return new AuthDisableResponse();
    }

    public AuthStatusResponse Status() => new() { Enabled = View.IsEnabled, AuthRevision = View.Revision };

    public AuthUserAddResponse UserAdd(AuthUserAddRequest request) => UserAdd(request, storesAny: false);

    /// <param name="storesAny">Whether to behave like etcd 3.4, which does not refuse a malformed hash.</param>
    internal AuthUserAddResponse UserAdd(AuthUserAddRequest request, bool storesAny)
    {
        AuthView view = View;
        if (request.Name.Length == 0)
        {
            throw EtcdErrors.UserNameEmpty;
        }

        AuthNameLimit.CheckSize(request.Name, "user");
        if (view.Users.ContainsKey(request.Name))
        {
            throw EtcdErrors.UserExists;
        }

        UserAddOptions options = request.Options ?? new UserAddOptions();
        PutUser(view, new User
        {
            Name = ForeignText.Encode(request.Name),
            Password = options.NoPassword ? ByteString.Empty : HashOf(request.Password, request.HashedPassword, storesAny),
            Options = options.Clone(),
        });
        return new AuthUserAddResponse();
    }

    public AuthUserGetResponse UserGet(AuthUserGetRequest request)
    {
        var response = new AuthUserGetResponse();
        response.Roles.AddRange(UserOf(View, request.Name).Roles);
        return response;
    }

    public AuthUserListResponse UserList()
    {
        var response = new AuthUserListResponse();
        SetSorted(response.Users, View.Users.Keys);
        return response;
    }

    public AuthUserDeleteResponse UserDelete(AuthUserDeleteRequest request)
    {
        AuthView view = View;
        if (view.IsEnabled && request.Name == AuthView.Root)
        {
            throw EtcdErrors.InvalidAuthManagement;
        }

        User user = UserOf(view, request.Name);
        _backend.Delete(Buckets.AuthUsers, user.Name.ToByteArray());
        _tokens.Forget(request.Name);
        Change(view with { Users = Shared(view.Users).Remove(request.Name) });
        Bytes -= AuthMemoryEstimate.Of(user);
        return new AuthUserDeleteResponse();
    }

    /// <param name="storesAny">
    /// Whether to behave like etcd 3.4, which stores the hash of any password. Later versions store an empty hash for an empty
    /// password, which locks the user out, and store no password for a user who was created with the option <c>NoPassword</c>
    /// (spec 03 §6.3).
    /// </param>
    public AuthUserChangePasswordResponse UserChangePassword(AuthUserChangePasswordRequest request, bool storesAny = false)
    {
        AuthView view = View;
        User user = UserOf(view, request.Name).Clone();
        if (storesAny || user.Options?.NoPassword != true)
        {
            user.Password = request.Password.Length == 0 && request.HashedPassword.Length == 0 && !storesAny
                ? ByteString.Empty
                : HashOf(request.Password, request.HashedPassword, storesAny);
        }

        _tokens.Forget(request.Name);
        PutUser(view, user);
        return new AuthUserChangePasswordResponse();
    }

    public AuthUserGrantRoleResponse UserGrantRole(AuthUserGrantRoleRequest request)
    {
        AuthView view = View;
        User user = UserOf(view, request.User).Clone();
        if (request.Role != AuthView.Root && !view.Roles.ContainsKey(request.Role))
        {
            throw EtcdErrors.RoleNotFound;
        }

        if (!user.Roles.Contains(request.Role))
        {
            SetSorted(user.Roles, user.Roles.Append(request.Role));
            PutUser(view, user);
        }

        return new AuthUserGrantRoleResponse();
    }

    public AuthUserRevokeRoleResponse UserRevokeRole(AuthUserRevokeRoleRequest request)
    {
        AuthView view = View;
        if (view.IsEnabled && request.Name == AuthView.Root && request.Role == AuthView.Root)
        {
            throw EtcdErrors.InvalidAuthManagement;
        }

        User user = UserOf(view, request.Name).Clone();
        if (!user.Roles.Remove(request.Role))
        {
            throw EtcdErrors.RoleNotGranted;
        }

        PutUser(view, user);
        return new AuthUserRevokeRoleResponse();
    }

    public AuthRoleAddResponse RoleAdd(AuthRoleAddRequest request)
    {
        AuthView view = View;
        if (request.Name.Length == 0)
        {
            throw EtcdErrors.RoleNameEmpty;
        }

        AuthNameLimit.CheckSize(request.Name, "role");
        if (view.Roles.ContainsKey(request.Name))
        {
            throw EtcdErrors.RoleExists;
        }

        _settingRoles = SettingsAmong(_settingRoles.Append(request.Name));
        PutRole(view, new Role { Name = ForeignText.Encode(request.Name) });
        return new AuthRoleAddResponse();
    }

    public AuthRoleGetResponse RoleGet(AuthRoleGetRequest request)
    {
        var response = new AuthRoleGetResponse();
        Role role = RoleOf(View, request.Role);
        if (request.Role == AuthView.Root)
        {
            // The root role allows everything, whatever is stored for it, so report read and write access to all keys.
            response.Perm.Add(new Permission { PermType = Permission.Types.Type.Readwrite, RangeEnd = ByteString.CopyFrom(0) });
        }
        else
        {
            response.Perm.AddRange(role.KeyPermission);
        }

        return response;
    }

    public AuthRoleListResponse RoleList()
    {
        var response = new AuthRoleListResponse();
        SetSorted(response.Roles, View.Roles.Keys);
        return response;
    }

    public AuthRoleDeleteResponse RoleDelete(AuthRoleDeleteRequest request)
    {
        AuthView view = View;
        if (view.IsEnabled && request.Role == AuthView.Root)
        {
            throw EtcdErrors.InvalidAuthManagement;
        }

        Role role = RoleOf(view, request.Role);
        _backend.Delete(Buckets.AuthRoles, role.Name.ToByteArray());
        ImmutableSortedDictionary<string, User> users = Shared(view.Users);
        foreach ((string name, User old) in view.Users)
        {
            if (old.Roles.Contains(request.Role))
            {
                User user = old.Clone();
                user.Roles.Remove(request.Role);
                users = users.SetItem(name, user);
                Bytes += AuthMemoryEstimate.Of(user) - AuthMemoryEstimate.Of(old);
                _backend.Put(Buckets.AuthUsers, user.Name.ToByteArray(), ForeignText.Restore(user));
            }
        }

        _settingRoles = Array.FindAll(_settingRoles, name => name != request.Role);
        Change(view with { Users = users, Roles = Shared(view.Roles).Remove(request.Role) });
        Bytes -= AuthMemoryEstimate.Of(role);
        return new AuthRoleDeleteResponse();
    }

    public AuthRoleGrantPermissionResponse RoleGrantPermission(AuthRoleGrantPermissionRequest request) =>
        RoleGrantPermission(request, out _);

    /// <param name="isOrderCertain">
    /// False if an etcd that was built with a Go version before 1.24 may put the role's permissions into a different order (see
    /// <c>PermissionSorter</c>).
    /// </param>
    internal AuthRoleGrantPermissionResponse RoleGrantPermission(AuthRoleGrantPermissionRequest request, out bool isOrderCertain)
    {
        isOrderCertain = true;
        AuthView view = View;
        Permission permission = CheckPermission(request.Perm);
        Role role = RoleOf(view, request.Name).Clone();
        int index = 0;
        while (index < role.KeyPermission.Count && role.KeyPermission[index].Key.Span.SequenceCompareTo(permission.Key.Span) < 0)
        {
            index++;
        }

        if (index < role.KeyPermission.Count && role.KeyPermission[index].Key == permission.Key
            && role.KeyPermission[index].RangeEnd == permission.RangeEnd)
        {
            role.KeyPermission[index].PermType = permission.PermType;
        }
        else
        {
            isOrderCertain = PermissionSorter.Add(role.KeyPermission, permission.Clone());
        }

        PutRole(view, role);
        return new AuthRoleGrantPermissionResponse();
    }

    public AuthRoleRevokePermissionResponse RoleRevokePermission(AuthRoleRevokePermissionRequest request)
    {
        AuthView view = View;
        Role role = RoleOf(view, request.Role).Clone();
        Permission[] kept = [.. role.KeyPermission.Where(each => each.Key != request.Key || each.RangeEnd != request.RangeEnd)];
        if (kept.Length == role.KeyPermission.Count)
        {
            throw EtcdErrors.PermissionNotGranted;
        }

        role.KeyPermission.Clear();
        role.KeyPermission.AddRange(kept);
        PutRole(view, role);
        return new AuthRoleRevokePermissionResponse();
    }

    private AuthView Load()
    {
        bool enabled = false;
        ulong revision = 0;
        foreach ((byte[] key, byte[] value) in _backend.ReadAll(Buckets.Auth))
        {
            if (key.AsSpan().SequenceEqual(s_enabledKey))
            {
                enabled = value is [1];
            }
            else if (key.AsSpan().SequenceEqual(s_revisionKey))
            {
                revision = MetaKeys.Decode(value);
            }
        }

        if (revision == 0)
        {
            revision = 1;
            _backend.Put(Buckets.Auth, s_revisionKey, MetaKeys.Encode(revision));
        }

        return new AuthView(enabled, revision,
            _backend.Read(Buckets.AuthUsers)
                .Select(pair => User.Parser.ParseFrom(ForeignText.Substitute(pair.Value, User.Descriptor)))
                .ToDictionary(user => ForeignText.Decode(user.Name.Span)),
            _backend.Read(Buckets.AuthRoles).Select(pair => Role.Parser.ParseFrom(pair.Value))
                .ToDictionary(role => ForeignText.Decode(role.Name.Span)));
    }

    private static string[] SettingsAmong(IEnumerable<string> roles) =>
        [.. roles.Where(name => name.StartsWith(SettingPrefix, StringComparison.Ordinal))];

    private void PutUser(AuthView view, User user)
    {
        _backend.Put(Buckets.AuthUsers, user.Name.ToByteArray(), ForeignText.Restore(user));
        string name = ForeignText.Decode(user.Name.Span);
        Bytes += AuthMemoryEstimate.Of(user) - AuthMemoryEstimate.Of(view.Users.GetValueOrDefault(name));
        Change(view with { Users = Shared(view.Users).SetItem(name, user) });
    }

    /// <summary>
    /// Returns users or roles as a tree whose versions share their nodes. Only the first change after loading copies them. Values
    /// are compared by reference, so that a password that is set again replaces the old one (see <see cref="AuthView.Upholds"/>).
    /// </summary>
    private static ImmutableSortedDictionary<string, T> Shared<T>(IReadOnlyDictionary<string, T> all)
        where T : class => all.ToImmutableSortedDictionary<string, T>(StringComparer.Ordinal, ReferenceEqualityComparer.Instance);

    private void PutRole(AuthView view, Role role)
    {
        _backend.Put(Buckets.AuthRoles, role.Name.ToByteArray(), role.ToByteArray());
        string name = ForeignText.Decode(role.Name.Span);
        Bytes += AuthMemoryEstimate.Of(role) - AuthMemoryEstimate.Of(view.Roles.GetValueOrDefault(name));
        Change(view with { Roles = Shared(view.Roles).SetItem(name, role) });
    }

    /// <summary>
    /// Stores the next auth revision, and publishes a changed view with it. That outdates all existing JWTs, because each
    /// contains the revision at which it was issued.
    /// </summary>
    private void Change(AuthView view)
    {
        ulong revision = view.Revision + 1;
        _backend.Put(Buckets.Auth, s_revisionKey, MetaKeys.Encode(revision));

        // No grant accepts an empty key, so only the roles that were loaded with one need a look.
        _rolesWithEmptyKey = EmptyKeyGrants.RolesAmong(_rolesWithEmptyKey.Select(view.Roles.GetValueOrDefault).OfType<Role>());

        // Create a new object: a copy made by "with" would keep the permissions cached for the old data.
        Set(new AuthView(view.IsEnabled, revision, view.Users, view.Roles) { DisabledAt = view.DisabledAt });
    }

    private void Set(AuthView view)
    {
        Volatile.Write(ref _view, view);
        Changed?.Invoke();
    }

    private static void SetSorted(Google.Protobuf.Collections.RepeatedField<string> field, IEnumerable<string> values)
    {
        string[] sorted = [.. values.OrderBy(value => ForeignText.Encode(value).ToByteArray(), ByteOrder.Instance)];
        field.Clear();
        field.AddRange(sorted);
    }

    private static User UserOf(AuthView view, string name) =>
        view.Users.TryGetValue(name, out User? user) ? user : throw EtcdErrors.UserNotFound;

    private static Role RoleOf(AuthView view, string name) =>
        view.Roles.TryGetValue(name, out Role? role) ? role : throw EtcdErrors.RoleNotFound;

    /// <summary>Returns the given permission. Throws an error if it is null or its key range is invalid.</summary>
    public static Permission CheckPermission(Permission? permission)
    {
        if (permission is null)
        {
            throw EtcdErrors.PermissionNotGiven;
        }

        bool isRange = permission.RangeEnd.IsEmpty || permission.RangeEnd.Span is [0]
            || permission.Key.Span.SequenceCompareTo(permission.RangeEnd.Span) < 0;
        return isRange && !permission.Key.IsEmpty ? permission : throw EtcdErrors.InvalidAuthManagement;
    }
}
