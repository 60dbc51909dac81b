package app

import (
	"context"
	"errors"
	"io"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/api/snapshot"
)

// Mesh is the part of the control plane's API that the commands use. *client.Client
// implements it.
type Mesh interface {
	UploadDataset(ctx context.Context, name string, body io.Reader, size int64) (api.Dataset, error)
	Datasets(ctx context.Context) ([]api.Dataset, error)
	Dataset(ctx context.Context, id string) (api.Dataset, error)

	SubmitJob(ctx context.Context, spec api.JobSpec) (api.JobDetail, error)
	PlanJob(ctx context.Context, r api.PlanRequest) (api.JobPlan, error)
	Jobs(ctx context.Context) ([]api.JobSummary, error)
	CancelJob(ctx context.Context, id, reason string) (api.JobDetail, error)
	ResumeJob(ctx context.Context, id string) (api.JobDetail, error)
	Attempts(ctx context.Context, jobID string) ([]api.Attempt, error)
	DeadLetters(ctx context.Context, jobID string) ([]api.DeadLetter, error)
	// Metrics returns the curves of jobs, with at most that many points each.
	Metrics(ctx context.Context, jobs, names []string, points int) ([]api.Curve, error)
	Compare(ctx context.Context, jobs []string) (api.Comparison, error)
	Changes(ctx context.Context, q client.ChangeQuery, fn func(api.Change) error) error
	CheckDataset(ctx context.Context, id string, r api.DatasetCheckRequest) (api.DatasetCheck, error)
	TunedModels(ctx context.Context) ([]api.Model, error)
	Watched
	Deleter
	Editor
	UsageMesh
	Deployer

	Artifacts(ctx context.Context, jobID string) ([]api.StageArtifact, error)
	Download(ctx context.Context, a api.Artifact, w io.Writer) error
	JobFile(ctx context.Context, job, name string, w io.Writer) error

	Nodes(ctx context.Context) ([]api.Node, error)
	Node(ctx context.Context, id string) (api.Node, error)
	DrainNode(ctx context.Context, id string, drain bool) (api.Node, error)
	Models(ctx context.Context) ([]api.Model, error)
	Model(ctx context.Context, name string) (api.Model, error)
	DatasetFile(ctx context.Context, id string) (api.Artifact, error)
	ModelFiles(ctx context.Context, name string) ([]api.Artifact, error)
	ModelObjects(ctx context.Context, name string) ([]api.Artifact, error)
	RequestModelUploads(ctx context.Context, name string, files []api.ModelFile) ([]api.Artifact, error)
	SendModelFile(ctx context.Context, model string, files []api.ModelFile, to api.Artifact, from io.ReaderAt, moved func(int64)) error
	ProveModel(ctx context.Context, name string, m *api.ModelManifest, open func(file string) (io.ReadCloser, error)) error
	CreateModel(ctx context.Context, name string, m api.ModelManifest) (api.Model, error)
	Version(ctx context.Context) (api.Version, error)
	Ready(ctx context.Context) error
}

// Watched is the part of the API that watching a job uses.
type Watched interface {
	Job(ctx context.Context, id string) (api.JobDetail, error)
	// Events calls fn for each event with a sequence number above after. With follow
	// it waits for new events, reconnects after network errors, and returns nil when
	// the job has ended.
	Events(ctx context.Context, jobID string, after uint64, follow bool, fn func(api.Event) error) error
}

// AccountMesh is the part of the API for accounts. *client.Client implements it.
type AccountMesh interface {
	Session(ctx context.Context) (api.Session, error)
	Users(ctx context.Context) ([]api.User, error)
	User(ctx context.Context, id string) (api.User, error)
	CreateUser(ctx context.Context, r api.UserRequest, key string) (api.UserReply, error)
	ChangeUser(ctx context.Context, id string, change api.UserChange) (api.User, error)
	DeleteUser(ctx context.Context, id string) error
	InviteUser(ctx context.Context, id string) (api.Invitation, error)
	Profile(ctx context.Context) (api.Profile, error)
	ChangeProfile(ctx context.Context, change api.ProfileChange) (api.User, error)
	Provider(ctx context.Context) (api.Provider, error)
	SetProvider(ctx context.Context, p api.Provider) (api.Provider, error)
	RemoveProvider(ctx context.Context) error
}

// OnAccounts wraps a command that manages accounts.
func (a *App) OnAccounts(run func(*Call, AccountMesh) error) func(*cobra.Command, []string) error {
	return a.Online(func(c *Call) error {
		m, ok := c.Mesh.(AccountMesh)
		if !ok {
			return Invalid("upgrade the server", "this server does not have accounts")
		}
		return run(c, m)
	})
}

// Adviser is the part of the API for the assistant. *client.Client implements it.
type Adviser interface {
	DetectTask(ctx context.Context, r api.TaskRequest) (api.TaskAdvice, error)
	SuggestConfig(ctx context.Context, r api.ConfigRequest) (api.ConfigAdvice, error)
	ExplainMetrics(ctx context.Context, r api.MetricsRequest) (api.Advice, error)
	DiagnoseErrors(ctx context.Context, r api.ErrorsRequest) (api.Advice, error)
	Answer(ctx context.Context, id string, fn func(api.AnswerPiece) error) error
}

// Adviser connects to the mesh and returns its assistant.
func (c *Call) Adviser() (Adviser, error) {
	if c.Mesh == nil {
		if err := c.Dial(); err != nil {
			return nil, err
		}
	}
	mesh, ok := c.Mesh.(Adviser)
	if !ok {
		return nil, errors.New("this mesh has no assistant")
	}
	return mesh, nil
}

// AuditMesh is the part of the API for the audit log. *client.Client implements it.
type AuditMesh interface {
	Audit(ctx context.Context, q client.AuditQuery, fn func(api.AuditEntry) bool) error
}

func (a *App) OnAudit(run func(*Call, AuditMesh) error) func(*cobra.Command, []string) error {
	return a.Online(func(c *Call) error {
		m, ok := c.Mesh.(AuditMesh)
		if !ok {
			return errors.New("this connection does not support the audit log")
		}
		return run(c, m)
	})
}

// BackupMesh is the part of the API for backups. *client.Client implements it.
type BackupMesh interface {
	Snapshots
	Backups(ctx context.Context) (api.Backups, error)
	MakeBackup(ctx context.Context) (api.Backup, error)
	BackupSchedule(ctx context.Context) (api.BackupStatus, error)
	ChangeBackupSchedule(ctx context.Context, change api.BackupScheduleChange) (api.BackupStatus, error)
	DownloadBackup(ctx context.Context, name string, unverified bool, w io.Writer) error
	MissingFiles(ctx context.Context, files []api.Artifact) ([]api.Artifact, error)
}

func (a *App) OnBackups(run func(*Call, BackupMesh) error) func(*cobra.Command, []string) error {
	return a.Online(func(c *Call) error {
		m, ok := c.Mesh.(BackupMesh)
		if !ok {
			return errors.New("this connection does not support backups")
		}
		return run(c, m)
	})
}

// ClusterMesh is the part of the API for servers, tokens and joining. *client.Client
// implements it.
type ClusterMesh interface {
	Peers(ctx context.Context) ([]api.Peer, error)
	Gossip(ctx context.Context) (api.Gossip, error)
	GossipKey(ctx context.Context) (api.GossipKeyStatus, error)
	RotateGossipKey(ctx context.Context) (api.GossipKeyStatus, error)
	RemovePeer(ctx context.Context, id string, force bool) ([]api.Peer, error)
	TransferLeadership(ctx context.Context, to string) error
	LeaveCluster(ctx context.Context) error
	ClusterSettings(ctx context.Context) (api.ClusterSettings, error)
	SetClusterSettings(ctx context.Context, s api.ClusterSettings) (api.ClusterSettings, error)
	Stores(ctx context.Context) (api.Stores, error)
	ChangeStores(ctx context.Context, change api.StoresChange) (api.Stores, error)
	CreateToken(ctx context.Context, r api.TokenRequest) (api.TokenReply, error)
	Tokens(ctx context.Context) ([]api.Token, error)
	RevokeToken(ctx context.Context, id string) error
	ApproveNode(ctx context.Context, id string) (api.Node, error)
	RejectNode(ctx context.Context, id string) (api.Node, error)
	RemoveNode(ctx context.Context, id string, force bool) error
	CreateSignInCode(ctx context.Context) (api.SignInCode, error)
}

func (c *Call) cluster() (ClusterMesh, error) {
	m, ok := c.Mesh.(ClusterMesh)
	if !ok {
		return nil, errors.New("this connection does not support cluster commands")
	}
	return m, nil
}

// OnCluster wraps a command that uses the cluster API.
func (a *App) OnCluster(run func(*Call, ClusterMesh) error) func(*cobra.Command, []string) error {
	return a.Online(func(c *Call) error {
		m, err := c.cluster()
		if err != nil {
			return err
		}
		return run(c, m)
	})
}

// Deleter is the part of the API that deletes things.
type Deleter interface {
	DeleteJob(ctx context.Context, id string, o api.DeleteOptions) (api.Deletion, error)
	DeleteDataset(ctx context.Context, id string, o api.DeleteOptions) (api.Deletion, error)
	DeleteModel(ctx context.Context, name string, o api.DeleteOptions) (api.Deletion, error)
	DeleteCheckpoints(ctx context.Context, jobID string, names []string, force bool) (api.Deletion, error)
	FindGarbage(ctx context.Context) (api.Garbage, error)
	CollectGarbage(ctx context.Context) (api.Garbage, error)
}

// Deployer is the part of the API that serves models.
type Deployer interface {
	CreateDeployment(ctx context.Context, spec api.DeploymentSpec) (api.Deployment, error)
	Deployments(ctx context.Context) ([]api.Deployment, error)
	DeleteDeployment(ctx context.Context, id string) (api.Deployment, error)
	// Chat calls piece for each part of the answer.
	Chat(ctx context.Context, id string, r api.ChatRequest, piece func(string)) (api.ChatCompletion, error)
}

// Editor is the part of the API that changes names, labels and notes.
type Editor interface {
	EditJob(ctx context.Context, id string, e api.Edit) (api.JobDetail, error)
	EditDataset(ctx context.Context, id string, e api.Edit) (api.Dataset, error)
	EditModel(ctx context.Context, name string, e api.Edit) (api.Model, error)
}

// Snapshots is the part of the API for snapshots. client.Client implements it.
type Snapshots interface {
	SaveSnapshot(ctx context.Context, stale bool, w io.Writer) error
	PreviewRestore(ctx context.Context, file io.ReadSeeker, force bool) (api.RestorePreview, error)
	RestoreSnapshot(ctx context.Context, file io.ReadSeeker, force bool) (snapshot.Summary, error)
}

func (c *Call) Snapshots() (Snapshots, error) {
	s, ok := c.Mesh.(Snapshots)
	if !ok {
		return nil, errors.New("this connection does not support snapshots")
	}
	return s, nil
}

// UsageMesh is the part of the API that shows how the mesh is used.
type UsageMesh interface {
	Storage(ctx context.Context) ([]api.StorageUse, error)
	NodeAttempts(ctx context.Context, node string, limit int) ([]api.NodeAttempt, error)
	NodeLoad(ctx context.Context, node string, minutes int) ([]api.LoadSample, error)
	Failures(ctx context.Context) ([]api.FailureGroup, error)
}

// WorkspaceMesh is the part of the API that manages workspaces.
type WorkspaceMesh interface {
	Workspaces(ctx context.Context) ([]api.WorkspaceInfo, error)
	Workspace(ctx context.Context, name string) (api.WorkspaceInfo, error)
	CreateWorkspace(ctx context.Context, r api.WorkspaceRequest) (api.WorkspaceInfo, error)
	DeleteWorkspace(ctx context.Context, name string) error
	ChangeQuota(ctx context.Context, name string, q api.QuotaChange) (api.WorkspaceInfo, error)
	SetMember(ctx context.Context, workspace, user string, role api.MemberRole) (api.WorkspaceInfo, error)
	RemoveMember(ctx context.Context, workspace, user string) (api.WorkspaceInfo, error)
	LimitNode(ctx context.Context, id string, workspaces []string) (api.Node, error)
}

// OnWorkspaces wraps a command that manages workspaces.
func (a *App) OnWorkspaces(run func(*Call, WorkspaceMesh) error) func(*cobra.Command, []string) error {
	return a.Online(func(c *Call) error {
		m, ok := c.Mesh.(WorkspaceMesh)
		if !ok {
			return Invalid("upgrade the server", "this server does not have workspaces")
		}
		return run(c, m)
	})
}
